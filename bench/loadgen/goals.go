package main

// What Letterlock aims at beside the peer, and whether a run has reached it.

import (
	"fmt"
	"strings"
)

type load struct {
	store         string
	size, workers int
}

// goal has ratios to the peer, and milliseconds; 0 for what it leaves open.
type goal struct{ leastSpeed, mostCPU, mostWrap float64 }

var goals = map[load]goal{
	{memoryStore, 1024, 1}:   {leastSpeed: 1},
	{memoryStore, 1024, 16}:  {leastSpeed: 1.8, mostCPU: 0.5},
	{memoryStore, 65536, 16}: {leastSpeed: 3, mostCPU: 0.3},
	{diskStore, 1024, 16}:    {leastSpeed: 2, mostCPU: 0.5, mostWrap: 8},
}

// verdict names each goal of a load, and whether it is met.
func verdict(of load, ours, theirs medians) string {
	want, found := goals[of]
	if !found {
		return "–"
	}
	var parts []string
	judge := func(words string, limit float64, isMet bool) {
		if limit > 0 {
			parts = append(parts, fmt.Sprintf("%s %g %s", words, limit, map[bool]string{true: "met", false: "missed"}[isMet]))
		}
	}
	judge("cycles ≥", want.leastSpeed, ours.speed >= want.leastSpeed*theirs.speed)
	judge("CPU ≤", want.mostCPU, ours.cpu <= want.mostCPU*theirs.cpu)
	judge("wrap ms ≤", want.mostWrap, ours.wrap <= want.mostWrap)
	return strings.Join(parts, ", ")
}
