package compare

import (
	"math"
	"slices"

	"sekali/bench/goal"
)

// cost is something of which less is better, of the old and the new side, round by round.
type cost struct {
	unit string
	of   [2][]float64
}

const (
	tolerance = 1.05

	// roundsMin: of fewer rounds, all come out on one side by chance more often than once in twenty times.
	roundsMin = 6

	worse  = "WORSE"
	noisy  = "worse, within the noise: try more rounds"
	better = "better"
)

// judge gives the median of the rounds' ratios and its interval by the sign test, which assumes nothing of the noise.
func (c cost) judge() (ratio, low, high float64, verdict string) {
	n := len(c.of[0])
	ratios := make([]float64, n)
	for i := range ratios {
		ratios[i] = c.of[1][i] / c.of[0][i]
	}
	slices.Sort(ratios)
	ratio, _, _ = goal.Spread(ratios)
	low, high = ratios[outside(n)], ratios[n-1-outside(n)]
	switch {
	case ratio > tolerance && low > 1:
		verdict = worse
	case ratio > tolerance:
		verdict = noisy
	case high < 1:
		verdict = better
	}
	return ratio, low, high, verdict
}

// outside is how many of n values may be left out at each end, the true median lying beyond them with 2.5 % at most.
func outside(n int) (k int) {
	p := math.Pow(0.5, float64(n))
	for sum := p; k < (n-1)/2; k++ {
		p *= float64(n-k) / float64(k+1)
		if sum += p; sum > 0.025 {
			break
		}
	}
	return k
}
