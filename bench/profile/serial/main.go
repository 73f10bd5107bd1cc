// Command serial finds the work in a CPU profile of the daemon that more cores cannot share: what runs in a goroutine
// of which a node has one, or under a lock of which it has one. It reads the output of `go tool pprof -traces -lines`,
// and must run in the root of the source that the daemon was built from. See serial.sh.
package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// plural matches the goroutines and locks that grow in number with clients, partitions or cores. Any other counts as
// one for the whole node, so a new one shows up until it is listed here.
var plural = regexp.MustCompile(`^goroutine (broker\.\(\*conn\)|store\..*syncer\)\.start|store\.inParallel)` +
	`|^lock (plog\.Log\.|segment\.Segment\.|broker\.(conn|slots)\.)`)

// spreadBy maps functions that are spread over the cores to the goroutine that waits for them. Their work counts for
// that goroutine, and for no lock of it, with the part that one core would have.
var spreadBy = map[string]string{
	"replica.(*shared).work":     "replica.(*Manager).run",
	"store.(*syncer).each.func1": "store.(*syncer).run",
}

const cores = 8

// shownMin is the smallest share that gets a row.
const shownMin = 0.01

type frame struct {
	function, file string
	line           int
}

// sample is a stack of the product's own frames, innermost first.
type sample struct {
	time  time.Duration
	stack []frame
}

var (
	timeLine  = regexp.MustCompile(`^ *([0-9.]+m?s) `)
	frameLine = regexp.MustCompile(` sekali/(?:[\w/]+/)?(\w+\..*) sekali(?:@[^/]*)?/(\S+):(\d+)`)
)

func readSamples(r io.Reader) (all []sample, err error) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if m := timeLine.FindStringSubmatch(lines.Text()); m != nil {
			d, err := time.ParseDuration(m[1])
			if err != nil {
				return nil, err
			}
			all = append(all, sample{time: d})
		}
		if m := frameLine.FindStringSubmatch(lines.Text()); m != nil && len(all) > 0 {
			line, err := strconv.Atoi(m[3])
			if err != nil {
				return nil, err
			}
			s := &all[len(all)-1]
			s.stack = append(s.stack, frame{m[1], m[2], line})
		}
	}
	return all, lines.Err()
}

// goroutine names a sample's goroutine by its outermost function. Open only starts others.
func (s sample) goroutine() string {
	for _, f := range slices.Backward(s.stack) {
		if !strings.Contains(f.function, ".Open.func") {
			return f.function
		}
	}
	return ""
}

// shares returns the part of all time that each goroutine and lock has, without the plural ones.
func shares(all []sample, src *source) (map[string]float64, error) {
	var total time.Duration
	for _, s := range all {
		total += s.time
	}
	out := map[string]float64{}
	for _, s := range all {
		in := map[string]bool{}
		if i := slices.IndexFunc(s.stack, func(f frame) bool { return spreadBy[f.function] != "" }); i >= 0 {
			out["goroutine "+spreadBy[s.stack[i].function]] += float64(s.time) / float64(total) / cores
			s.stack = s.stack[:i]
		} else if g := s.goroutine(); g != "" {
			in["goroutine "+g] = true
		}
		for _, f := range s.stack {
			held, err := src.held(f.file, f.line)
			if err != nil {
				return nil, err
			}
			for _, name := range held {
				in["lock "+name] = true
			}
		}
		for name := range in {
			if !plural.MatchString(name) {
				out[name] += float64(s.time) / float64(total)
			}
		}
	}
	return out, nil
}

func main() {
	all, err := readSamples(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	of, err := shares(all, newSource(os.DirFS(".")))
	if err != nil {
		log.Fatal(err)
	}
	if len(of) == 0 {
		log.Fatal("the profile has no frame of the product: build the daemon with -trimpath")
	}
	fmt.Print("| goroutine or lock | share of the node's CPU time |\n|---|---|\n")
	for _, name := range slices.SortedFunc(maps.Keys(of), func(a, b string) int {
		return cmp.Or(cmp.Compare(of[b], of[a]), cmp.Compare(a, b))
	}) {
		if kind, what, _ := strings.Cut(name, " "); of[name] >= shownMin {
			fmt.Printf("| %s `%s` | %.1f %% |\n", kind, what, 100*of[name])
		}
	}
}
