package main

// Prints the result tables: one with a row per run, and others that compare runs with each other.

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

func describeMachine() string {
	model := "unknown processor"
	data, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(data)) {
		if name, found := strings.CutPrefix(line, "model name"); found {
			model = strings.TrimSpace(strings.TrimLeft(name, "\t :"))
			break
		}
	}
	return fmt.Sprintf("%s, %d cores, %s", model, runtime.NumCPU(), time.Now().UTC().Format(time.DateOnly))
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}

func printTables(rows []result) {
	length := span.String()
	if *counted > 0 {
		length = fmt.Sprintf("%d cycles", *counted)
	}
	fmt.Printf("\nMachine: %s. Each run measures %s of closed-loop load over TLS 1.3 keep-alive connections, with auditing on.\n", describeMachine(), length)
	fmt.Print("CPU times are in ms per cycle, and the server's include its store's.\n\n")
	fmt.Println("| server | mode | bytes | concurrency | cycles/s | server CPU | store CPU | generator CPU | server peak MiB | store peak MiB | transactions, reads, syncs per cycle | latency, ms (p50/p95/p99) |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|---|---|---|")
	for _, r := range rows {
		parts := []string{}
		for _, step := range []string{"wrap", "open", "ack", "unwrap", "read"} {
			if q, found := r.Milliseconds[step]; found {
				parts = append(parts, fmt.Sprintf("%s %.1f/%.1f/%.1f", step, q.P50, q.P95, q.P99))
			}
		}
		storePart, storePeak, calls := "–", "–", "–"
		if r.StorePeakMiB > 0 {
			storePart, storePeak = fmt.Sprintf("%.3f", r.StorePer1000), fmt.Sprintf("%.0f", r.StorePeakMiB)
			calls = fmt.Sprintf("%.2f, %.2f, %.2f", r.TransactionsPerCycle, r.ReadsPerCycle, r.SyncsPerCycle)
		}
		fmt.Printf("| %s | %s | %d | %d | %.0f | %.3f | %s | %.3f | %.0f | %s | %s | %s |\n", r.label(), r.Mode, r.SizeBytes, r.Concurrency,
			r.CyclesPerSec, r.CPUPer1000, storePart, r.OwnPer1000, r.PeakMiB, storePeak, calls, strings.Join(parts, "; "))
	}
	printPeerRatios(rows)
	printComparison(rows, "| compared with the earlier build |", func(r result) bool { return *before != "" },
		func(r, base result) bool {
			return base.Peer == beforeName && base.Replicas == r.Replicas && base.Store == r.Store
		})
	printComparison(rows, "| compared with etcd |", func(r result) bool { return r.Store == sqliteStore },
		func(r, base result) bool {
			return base.Peer == r.Peer && base.Stored == r.Stored && base.Replicas == 1 && base.Store == diskStore
		})
	printComparison(rows, "| compared with one replica |", func(r result) bool { return r.Stored == 0 && r.Replicas > 1 },
		func(r, base result) bool {
			return base.Peer == r.Peer && base.Stored == 0 && base.Replicas == 1 && base.Store == r.Store
		})
	printComparison(rows, "| compared with an empty store |", func(r result) bool { return r.Stored > 0 },
		func(r, base result) bool {
			return base.Peer == r.Peer && base.Stored == 0 && base.Replicas == r.Replicas && base.Store == r.Store
		})
}

// label names the server and its configuration.
func (r result) label() string {
	name := r.Peer + ", " + r.Store
	if r.Replicas > 1 {
		name += fmt.Sprintf(", %d replicas", r.Replicas)
	}
	if r.Stored > 0 {
		name += fmt.Sprintf(", %d stored", r.Stored)
	}
	return name
}

// medians summarises all runs that have the same label and load. first is the latency of the wrap or the read.
type medians struct{ speed, cpu, first, cycle, peak float64 }

func computeMedians(rows []result, belongs func(result) bool) (m medians, found bool) {
	var speed, cpu, first, cycle, peak []float64
	for _, r := range rows {
		if !belongs(r) {
			continue
		}
		total := 0.0
		for _, q := range r.Milliseconds {
			total += q.P50
		}
		step := "wrap"
		if r.Mode == readMode {
			step = "read"
		}
		speed, cpu, first = append(speed, r.CyclesPerSec), append(cpu, r.CPUPer1000), append(first, r.Milliseconds[step].P50)
		cycle, peak = append(cycle, total), append(peak, r.PeakMiB)
	}
	if len(speed) == 0 {
		return medians{}, false
	}
	return medians{median(speed), median(cpu), median(first), median(cycle), median(peak)}, true
}

// hasSameLoad reports whether two runs had the same mode, size and concurrency.
func (r result) hasSameLoad(other result) bool {
	return r.Mode == other.Mode && r.SizeBytes == other.SizeBytes && r.Concurrency == other.Concurrency
}

// distinctRuns returns the first wanted run for each label and load, in the original order.
func distinctRuns(rows []result, wanted func(result) bool) (all []result) {
	for _, r := range rows {
		isKnown := slices.ContainsFunc(all, func(one result) bool { return one.label() == r.label() && one.hasSameLoad(r) })
		if wanted(r) && !isKnown {
			all = append(all, r)
		}
	}
	return all
}

// printPeerRatios compares each OpenBao configuration with a single Letterlock server of the same durability.
func printPeerRatios(rows []result) {
	others := distinctRuns(rows, func(r result) bool { return r.Peer != letterlockName && r.Peer != beforeName })
	if len(others) == 0 {
		return
	}
	fmt.Println("\n| compared with | mode | bytes | concurrency | Letterlock cycles/s | OpenBao cycles/s | ratio | Letterlock CPU | OpenBao CPU | ratio | Letterlock wrap or read p50, ms | OpenBao wrap or read p50, ms |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|---|---|---|")
	for _, other := range others {
		theirs, _ := computeMedians(rows, func(r result) bool { return r.label() == other.label() && r.hasSameLoad(other) })
		for _, ourStore := range map[string][]string{memoryStorage: {memoryStore}, raftStorage: {sqliteStore, diskStore}}[other.Store] {
			ours, found := computeMedians(rows, func(r result) bool {
				return r.Peer == letterlockName && r.Store == ourStore && r.Replicas == 1 && r.Stored == 0 && r.hasSameLoad(other)
			})
			if found {
				fmt.Printf("| %s | %s | %d | %d | %.0f | %.0f | %.2f | %.2f | %.2f | %.2f | %.1f | %.1f |\n", ourStore+" against "+other.label(), other.Mode, other.SizeBytes, other.Concurrency,
					ours.speed, theirs.speed, ours.speed/theirs.speed, ours.cpu, theirs.cpu, ours.cpu/theirs.cpu, ours.first, theirs.first)
			}
		}
	}
}

// printComparison compares Letterlock runs with baseline runs that differ in one respect.
func printComparison(rows []result, title string, wanted func(result) bool, isBase func(r, base result) bool) {
	isTitled := false
	for _, one := range distinctRuns(rows, func(r result) bool { return r.Peer == letterlockName && wanted(r) }) {
		base, found := computeMedians(rows, func(r result) bool { return r.hasSameLoad(one) && isBase(one, r) })
		if !found {
			continue
		}
		m, _ := computeMedians(rows, func(r result) bool { return r.label() == one.label() && r.hasSameLoad(one) })
		if !isTitled {
			fmt.Printf("\n%s mode | bytes | concurrency | cycles/s | CPU per cycle | latency p50 | peak MiB |\n|---|---|---|---|---|---|---|---|\n", title)
			isTitled = true
		}
		fmt.Printf("| %s | %s | %d | %d | %.2f times | %.2f times | %.2f times | %.0f, was %.0f |\n", one.label(), one.Mode, one.SizeBytes,
			one.Concurrency, m.speed/base.speed, m.cpu/base.cpu, m.cycle/base.cycle, m.peak, base.peak)
	}
}
