package shareapi_test

import (
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"sekali/sekalitest"
)

var brokers = flag.String("brokers", "", "addresses of one empty node or of three, by id; default: three in memory")

// BenchmarkRound measures a fetch that stays at the leader, one that also asks the coordinator, and one that accepts a
// record and acquires the next. On a cluster the coordinator is another node.
func BenchmarkRound(b *testing.B) {
	addrs := strings.Split(*brokers, ",")
	if *brokers == "" {
		addrs = sekalitest.Start(b, sekalitest.Nodes(3)).Addrs()
	}
	s := attach(b, addrs, new(net.Dialer).DialContext)
	s.put(0, 1)
	w, held := s.worker("a"), int64(0)
	s.expect(w.fetch(1), "0-0:1")
	b.Run("leader", func(b *testing.B) {
		for b.Loop() {
			s.expect(w.fetch(0), "")
		}
	})
	b.Run("coordinator", func(b *testing.B) {
		for b.Loop() {
			s.expect(w.poll(), "")
		}
	})
	b.Run("commit", func(b *testing.B) {
		s.put(0, slices.Repeat([]int{100}, b.N/100+1)...)
		b.ResetTimer()
		for range b.N {
			got := w.fetch(1, span(held, held, accept))
			held++
			s.expect(got, fmt.Sprintf("%d-%[1]d:1", held))
		}
	})
}
