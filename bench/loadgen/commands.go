package main

// Compares the CPU time and wall time of `letterlock secret read` with those of `bao kv get`. Each command reads a
// 1 KiB secret from its own in-memory server, and the commands take turns.

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	commandSecretBytes = 1024
	// warmUpRuns are not counted, because the first runs of a command fill its caches.
	warmUpRuns = 3
)

// command is one command line that prints a known secret.
type command struct {
	name, program        string
	arguments, variables []string
	secret               string
	// The times of all runs, in ms. The CPU time includes that of the launcher and its child processes.
	cpu, wall []float64
}

func compareCommands() error {
	if *bao == "" || *runs < 1 {
		return errors.New("-commands needs -bao, and -runs must be at least 1")
	}
	ours, err := startLetterlock(setup{*letterlock, memoryStore, 1}, commandSecretBytes, readMode)
	if err != nil {
		return err
	}
	defer ours.stop()
	var all []*command
	for program := range strings.SplitSeq(*bao, ",") {
		theirs, err := startOpenBao(program, memoryStorage, commandSecretBytes, readMode)
		if err != nil {
			return err
		}
		defer theirs.stop()
		all = append(all, theirs.readCommand(program))
	}
	for item := range strings.SplitSeq(*commands, ",") {
		name, program, found := strings.Cut(item, "=")
		if !found {
			return fmt.Errorf("%q in -commands is not NAME=PATH", item)
		}
		one, err := ours.readCommand(name, program)
		if err != nil {
			return err
		}
		all = append(all, one)
	}
	for round := range warmUpRuns + *runs {
		for index := range all {
			if err := all[(round+index)%len(all)].run(); err != nil {
				return err
			}
		}
	}
	printCommands(all)
	return nil
}

// readCommand gives the command a home folder of its own with the reader's key, so that its caches start empty.
func (p *letterlockPeer) readCommand(name, program string) (*command, error) {
	fingerprint, err := p.replicas[0].waitForValue("fingerprint")
	if err != nil {
		return nil, err
	}
	home, err := os.MkdirTemp(p.home, "reader-")
	if err != nil {
		return nil, err
	}
	var keys []byte
	for _, key := range []any{p.reader.sig, p.reader.enc} {
		keys = append(keys, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})...)
	}
	keyFile := filepath.Join(home, "reader.key")
	return &command{name: name, program: program, secret: p.content, arguments: []string{"secret", "read", secretPath},
		variables: []string{"HOME=" + home, "LETTERLOCK_ADDRESS=https://" + p.replicas[0].address, "LETTERLOCK_TRUST=" + fingerprint, "LETTERLOCK_KEY=" + keyFile},
	}, os.WriteFile(keyFile, keys, 0o600)
}

func (p *openbaoPeer) readCommand(program string) *command {
	return &command{name: filepath.Base(program), program: program, secret: p.content,
		arguments: []string{"kv", "get", "-mount=secret", "-field=content", secretPath},
		variables: []string{"HOME=" + p.folder, "BAO_ADDR=https://" + p.address, "BAO_TOKEN=" + p.token, "BAO_CACERT=" + filepath.Join(p.folder, "server.crt")}}
}

// run runs the command once, checks that it printed the secret, and records its times.
func (c *command) run() error {
	process := exec.Command(c.program, c.arguments...)
	process.Env = append([]string{"PATH=" + os.Getenv("PATH")}, c.variables...)
	var stdout, stderr bytes.Buffer
	process.Stdout, process.Stderr = &stdout, &stderr
	start := time.Now()
	if err := process.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", c.name, err, &stderr)
	}
	took := time.Since(start)
	if stdout.String() != c.secret {
		return fmt.Errorf("%s did not print the secret: %s", c.name, &stderr)
	}
	c.cpu = append(c.cpu, (process.ProcessState.UserTime()+process.ProcessState.SystemTime()).Seconds()*1000)
	c.wall = append(c.wall, took.Seconds()*1000)
	return nil
}

// printCommands prints the medians of each command, and their ratios to those of the first command.
func printCommands(all []*command) {
	fmt.Printf("\nMachine: %s. Medians of %d runs in turn, after %d warm-up runs. The ratios are to %s.\n\n", describeMachine(), *runs, warmUpRuns, all[0].name)
	fmt.Println("| command | CPU, ms | ratio | wall time, ms | ratio | wall time of the first run, ms |")
	fmt.Println("|---|---|---|---|---|---|")
	baseCPU, baseWall := median(all[0].cpu[warmUpRuns:]), median(all[0].wall[warmUpRuns:])
	for _, c := range all {
		cpu, wall := median(c.cpu[warmUpRuns:]), median(c.wall[warmUpRuns:])
		fmt.Printf("| %s | %.0f | %.2f | %.0f | %.2f | %.0f |\n", c.name, cpu, cpu/baseCPU, wall, wall/baseWall, c.wall[0])
	}
}
