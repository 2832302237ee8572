package main

// Sets up a durable Letterlock installation on a single etcd member with TLS, whose data is on disk or in tmpfs. The
// service is initialised and unsealed with the real CLI, as an operator would do it.

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// The names of the stores.
const (
	memoryStore = "memory"     // the server's own memory
	diskStore   = "etcd"       // etcd, which syncs every commit to disk
	tmpfsStore  = "etcd-tmpfs" // the same etcd and settings on an in-memory file system
	sqliteStore = "sqlite"     // one SQLite file, which the server syncs at every commit
	etcdQuota   = 8 << 30      // in bytes; a million wraps do not fit into etcd's default of 2 GiB
	adminNames  = "one,two"    // either admin can unseal alone
)

type etcdServer struct {
	*server
	endpoint                  string
	metrics                   string
	caFile, certFile, keyFile string
}

// startEtcd starts a single etcd member, with all of its files in a new folder under parent.
func startEtcd(program, parent string) (*etcdServer, error) {
	folder, err := os.MkdirTemp(parent, "etcd-")
	if err != nil {
		return nil, err
	}
	file := func(name string) string { return filepath.Join(folder, name) }
	write := func(name, kind string, der []byte) error {
		return os.WriteFile(file(name), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
	}
	var serverKey, clientKey []byte
	serverCertificate, clientCertificate := createCertificate("etcd", &serverKey), createCertificate("letterlock", &clientKey)
	if err := errors.Join(write("server.crt", "CERTIFICATE", serverCertificate), write("server.key", "PRIVATE KEY", serverKey),
		write("client.crt", "CERTIFICATE", clientCertificate), write("client.key", "PRIVATE KEY", clientKey)); err != nil {
		return nil, err
	}
	client, member, metrics := freeAddress(), freeAddress(), freeAddress()
	port := client[strings.LastIndexByte(client, ':'):]
	e := &etcdServer{endpoint: "https://localhost" + port, metrics: "http://" + metrics,
		caFile: file("server.crt"), certFile: file("client.crt"), keyFile: file("client.key")}
	if e.server, err = launch(folder, client, nil, program, "--name=one", "--data-dir="+file("data"), "--log-level=error",
		"--listen-client-urls=https://"+client, "--advertise-client-urls="+e.endpoint,
		"--cert-file="+e.caFile, "--key-file="+file("server.key"), "--client-cert-auth", "--trusted-ca-file="+e.certFile,
		"--listen-peer-urls=http://"+member, "--initial-advertise-peer-urls=http://"+member, "--initial-cluster=one=http://"+member,
		"--listen-metrics-urls="+e.metrics, "--enable-grpc-gateway=false",
		"--quota-backend-bytes="+strconv.Itoa(etcdQuota)); err != nil {
		return nil, err
	}
	for end := time.Now().Add(startLimit); ; time.Sleep(50 * time.Millisecond) {
		if text, err := fetch(e.metrics + "/health"); err == nil && strings.Contains(text, "true") {
			return e, nil
		}
		if time.Now().After(end) {
			err := errors.New("etcd is not ready: " + e.output())
			e.stop()
			return nil, err
		}
	}
}

func fetch(url string) (string, error) {
	response, err := (&http.Client{Timeout: 5 * time.Second}).Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

// storeCalls counts the operations that etcd has handled since it started.
type storeCalls struct{ transactions, reads, syncs float64 }

func (e *etcdServer) calls() (storeCalls, error) {
	text, err := fetch(e.metrics + "/metrics")
	calls := storeCalls{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		isKV := strings.HasPrefix(name, "grpc_server_handled_total{") && strings.Contains(name, `grpc_service="etcdserverpb.KV"`)
		switch {
		case isKV && strings.Contains(name, `grpc_method="Txn"`):
			calls.transactions += must(strconv.ParseFloat(value, 64))
		case isKV && strings.Contains(name, `grpc_method="Range"`):
			calls.reads += must(strconv.ParseFloat(value, 64))
		case name == "etcd_disk_wal_fsync_duration_seconds_count":
			calls.syncs += must(strconv.ParseFloat(value, 64))
		}
	}
	if err == nil && calls.transactions == 0 {
		err = errors.New("etcd's metrics do not include a transaction count")
	}
	return calls, err
}

// operator runs the CLI as a person who holds the keys of all admins.
type operator struct{ program, home string }

func (o operator) run(address string, arguments ...string) error {
	command := exec.Command(o.program, arguments...)
	command.Dir = o.home
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	command.Env = append(os.Environ(), "HOME="+o.home, "XDG_CONFIG_HOME=", "XDG_STATE_HOME=", "XDG_CACHE_HOME="+cache, "LETTERLOCK_ADDRESS=https://"+address)
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("letterlock %s: %w: %s", strings.Join(arguments, " "), err, out)
	}
	return nil
}

// createAdmins writes the admins' keys and certificates, and returns the paths of the certificates.
func (o operator) createAdmins() (certificates []string, err error) {
	for name := range strings.SplitSeq(adminNames, ",") {
		err = errors.Join(err, o.run("", "init", "admin", "--name", name))
		certificates = append(certificates, filepath.Join(o.home, name+".crt"))
	}
	return certificates, err
}

// initialise initialises the service and has every admin check their share. The service stores no secrets until then.
func (o operator) initialise(s *server, certificates []string) error {
	boot, err := s.waitForValue("boot")
	if err != nil {
		return err
	}
	arguments := append([]string{"init", "--threshold", "1", "--boot", boot, "--key", "one.key", "--certificates"}, certificates...)
	if err := o.run(s.address, arguments...); err != nil {
		return err
	}
	for name := range strings.SplitSeq(adminNames, ",") {
		if err := o.run(s.address, "share", "check", "--key", name+".key"); err != nil {
			return err
		}
	}
	return nil
}

// unseal sends a share to an additional replica.
func (o operator) unseal(s *server) error {
	boot, err := s.waitForValue("boot")
	if err != nil {
		return err
	}
	fingerprint, err := s.waitForValue("fingerprint")
	if err != nil {
		return err
	}
	return o.run(s.address, "unseal", "--key", "one.key", "--boot", boot, "--trust", fingerprint, "--accept-unpinned-share")
}

// waitForValue waits for a server to print a labelled startup line, such as "boot", and returns the line's value.
func (s *server) waitForValue(label string) (string, error) {
	for end := time.Now().Add(startLimit); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for line := range strings.Lines(s.output()) {
			if words := strings.Fields(line); len(words) == 2 && words[0] == label {
				return words[1], nil
			}
		}
	}
	return "", fmt.Errorf("the server did not print its %s line: %s", label, s.output())
}

// fillEtcd pipes envelopes to fill-store.ts, which stores them directly, because a million signed requests would take
// over an hour. It then opens an evenly spaced sample through the service, to check that the stored wraps are valid.
func (p *letterlockPeer) fillEtcd(count int) error {
	command := exec.Command("node", "--conditions=@letterlock/source", "--disable-warning=ExperimentalWarning", "--max-semi-space-size=32", *fill,
		filepath.Join(p.replicas[0].folder, configurationFile), filepath.Join(p.home, "one.key"))
	command.Stdout, command.Stderr = os.Stderr, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input, err := command.StdinPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	const opened = 10
	var ids []string
	supply := newSupply(p)
	for index := range count {
		supply.fill(1)
		id, body := supply.take()
		if index%max(1, count/opened) == 0 {
			ids = append(ids, id)
		}
		if _, err = input.Write(append(body, '\n')); err != nil {
			break
		}
	}
	if err := errors.Join(err, input.Close(), command.Wait()); err != nil {
		return fmt.Errorf("filling etcd: %w", err)
	}
	one, err := p.worker()
	if err != nil {
		return err
	}
	defer one.close()
	reader := one.(*letterlockWorker)
	for reader.stored = ids; len(reader.stored) > 0; {
		id, claim, err := reader.open()
		if err == nil {
			err = reader.acknowledge(id, claim)
		}
		if err != nil {
			return fmt.Errorf("opening a wrap from the filled store: %w", err)
		}
	}
	fmt.Fprintf(os.Stderr, "opened %d of the stored wraps as a check\n", len(ids))
	return nil
}
