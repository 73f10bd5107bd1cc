package api

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Answer is what a coordinator has said of one entry of a request.
type Answer[T any] struct {
	Value T
	Code  *kerr.Error

	// Again is set, and nobody was asked, if an earlier entry has the same id.
	Again *Refused
}

// AskEach yields the entries of a request in their order, each with its answer. It asks for many side by side: on a
// cluster each answer waits until the replicas have confirmed the coordinator, and those that wait together share that
// round trip.
func AskEach[E, T any](entries []E, idOf func(E) string, ask func(E) (T, *kerr.Error)) iter.Seq2[E, Answer[T]] {
	return func(yield func(E, Answer[T]) bool) {
		seen := map[string]bool{}
		for some := range slices.Chunk(entries, fanoutMax) {
			var asking Fanout[int]
			answers := make([]Answer[T], len(some))

			for i, entry := range some {
				answer, id := &answers[i], idOf(entry)
				answer.Again = Again(seen[id])
				seen[id] = true

				if answer.Again == nil {
					asking.Go(i, func() { answer.Value, answer.Code = ask(entry) })
				}
			}
			asking.Wait()

			for i, entry := range some {
				if !yield(entry, answers[i]) {
					return
				}
			}
		}
	}
}

// AskEachID is AskEach for a list of ids.
func AskEachID[T any](ids []string, ask func(string) (T, *kerr.Error)) iter.Seq2[string, Answer[T]] {
	return AskEach(ids, func(id string) string { return id }, ask)
}
