package suite

import (
	"fmt"
	"os"
	"time"

	"sekali/bench/goal"
)

// Kafka is warm for a load when it keeps within both bounds. The rate alone is too noisy to tell a slow rise from none.
const (
	// WarmRise is the most that the rate of the latest turns may be, against that of the turns before them.
	WarmRise = 1.05
	// WarmCores is the most that the JIT compilers of all nodes together may take.
	WarmCores = 0.1
)

// The units of a warm-up's figures.
const (
	WarmSeconds = "s of warm-up"
	Rise        = "rate at the end of the warm-up, against before"
)

const (
	// The compilers work in waves, so one quiet turn can be a pause between two.
	latestTurns = 2
	warmTurn    = 10 * time.Second
)

// Warmth is what one turn of a warm-up has measured.
type Warmth struct {
	Rate      float64 // 0 if the load has none
	Compilers float64 // cores
}

// WarmTurn gives a side the load for about so long.
type WarmTurn func(side string, length time.Duration) (Warmth, error)

// WarmUp repeats a row's load on the first side until its rate has stopped rising, or limit has passed. It adds the
// time and the last rise to that side's figures. The other sides have the same JVMs. Each gets one turn beforehand, so
// that the compilers know its branches.
func (b *Brokers) WarmUp(f *Figures, row string, sides []string, limit time.Duration, turn WarmTurn) error {
	// On full cores the compilers would get only a small share, and seem to be done sooner than they are.
	b.FavourCompilers(true)
	defer b.FavourCompilers(false)

	began := time.Now()
	for _, side := range sides[1:] {
		if _, err := turn(side, warmTurn); err != nil {
			return err
		}
	}

	var turns warmUp
	for !turns.done() && time.Since(began) < limit {
		got, err := turn(sides[0], warmTurn)
		if err != nil {
			return err
		}

		turns = append(turns, got)
		fmt.Fprintf(os.Stderr, "%s: after %.0f s of warm-up, %s a second, and %.2f cores in the compilers\n",
			row, time.Since(began).Seconds(), goal.Short(got.Rate), got.Compilers)
	}

	f.Add(row, WarmSeconds, sides[0], time.Since(began).Seconds())
	if rise, known := turns.rise(); known {
		f.Add(row, Rise, sides[0], rise)
	}
	return nil
}

// warmUp is the turns so far.
type warmUp []Warmth

func (w warmUp) done() bool {
	if rise, known := w.rise(); !known || rise > WarmRise {
		return false
	}

	for _, turn := range w[len(w)-latestTurns:] {
		if turn.Compilers >= WarmCores {
			return false
		}
	}
	return true
}

// rise is the rate of the latest turns against that of as many before them. It is 1 for a load without a rate.
func (w warmUp) rise() (_ float64, known bool) {
	if len(w) < 2*latestTurns {
		return 0, false
	}

	var before, latest float64
	for i := len(w) - latestTurns; i < len(w); i++ {
		before += w[i-latestTurns].Rate
		latest += w[i].Rate
	}
	if before == 0 {
		return 1, true
	}
	return latest / before, true
}
