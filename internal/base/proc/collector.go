package proc

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Go lets garbage grow to the size of the live heap, as if a collection had to look at all of it. Producer state and
// request buffers hold no pointers and cost it nothing, so a daemon that is full of them can do with much less.
const (
	garbageLeast = 32 << 20 // bytes that may gather in any case, if as many are live
	percentStep  = 25       // to change the pace stops the world, so it is seldom done
)

// A collection has a fixed cost, too, and a busy daemon with a small heap would run dozens a second.
const (
	smallHeap        = 6 << 20 // live bytes
	smallHeapPercent = 200
)

// RelaxCollector sets the pace for a small heap, unless GOGC is set. A start that calls it first needs no collection.
func RelaxCollector() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(smallHeapPercent)
	}
}

// PaceCollector keeps the garbage near what a collection has to scan, until ctx ends, unless GOGC says otherwise.
func PaceCollector(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	for was, tick, collected := smallHeapPercent, time.Tick(time.Second), nextCollection(); ; {
		early := false
		select {
		case <-ctx.Done():
			return
		case <-tick:
		case <-collected:
			early, collected = true, nextCollection()
		}
		metrics.Read(heap)
		percent := garbagePercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
		// A cache can fill between two ticks, and would then triple at the pace for a small heap.
		if grown := percent < was && percent <= 2*percentStep; grown || !early && percent != was {
			debug.SetGCPercent(percent)
			was = percent
		}
	}
}

// nextCollection returns a channel that is closed after a collection.
func nextCollection() <-chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, done)
	return done
}

// garbagePercent is GOGC for a heap of so many live bytes, of which so many hold pointers.
func garbagePercent(live, scanned uint64) int {
	if live < smallHeap {
		return smallHeapPercent
	}
	percent := percentStep
	for percent < 100 && live*uint64(percent)/100 < max(scanned, garbageLeast) {
		percent += percentStep
	}
	return percent
}
