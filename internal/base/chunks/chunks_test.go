package chunks

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// Several spans share a pool that is too small for them. Each is held against the file that it stands for.
func TestSpansHoldTheirBytes(t *testing.T) {
	dice, pool := rand.New(rand.NewPCG(1, 2)), NewPool(12*Len)
	source := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(source)
	var (
		spans [3]Span
		ends  [3]int64
		loans [3]Loan
		lent  [3][]byte
	)
	refused := 0

	for range 1500 {
		i := dice.IntN(len(spans))
		s, file := &spans[i], source[i*1000:]
		from := max(ends[i]-dice.Int64N(4*Len), 0)
		to := from + dice.Int64N(ends[i]-from+1)

		switch dice.IntN(4) {
		case 0:
			b := file[ends[i]:][:dice.IntN(3*Len)]
			if !s.Append(pool, ends[i], b[:len(b)/3], b[len(b)/3:]) {
				refused++
				s.DropBelow(ends[i])
			}
			ends[i] += int64(len(b))
		case 1:
			before, end := s.Range()
			s.DropBelow(from)
			if start, _ := s.Range(); from < end && start > max(from, before) {
				t.Fatalf("the span starts at %d after a drop below %d", start, from)
			}
		case 2:
			got := make([]byte, to-from)
			copy(s.Copy(got, from), file[from:])
			if !bytes.Equal(got, file[from:to]) {
				t.Fatalf("wrong copy of %d to %d", from, to)
			}
		case 3:
			if !bytes.Equal(bytes.Join(loans[i].Pieces, nil), lent[i]) {
				t.Fatal("lent bytes have changed")
			}
			loans[i].Return()
			lent[i] = file[s.Lend(&loans[i], from, to):to]
		}
	}

	for i := range spans {
		spans[i].DropBelow(ends[i])
		loans[i].Return()
	}
	if used, _ := pool.Usage(); used != 0 || pool.Spans() != 0 || refused == 0 {
		t.Errorf("%d bytes and %d spans are left; %d appends were refused", used, pool.Spans(), refused)
	}
}

func TestMemoryFollowsItsUse(t *testing.T) {
	pool := NewPool(3 * slabLen)
	taken := func(want int) {
		t.Helper()
		if _, got := pool.Usage(); got != want {
			t.Fatalf("the pool has %d bytes, want %d", got, want)
		}
	}
	var light, heavy Span
	taken(0)

	light.Append(pool, 0, []byte("stays"))
	if heavy.Append(pool, 0, make([]byte, 3*slabLen)) {
		t.Fatal("the pool exceeds its size")
	}
	heavy.Append(pool, 0, make([]byte, 2*slabLen))
	heavy.DropBelow(2 * slabLen)
	pool.Trim()
	taken(3 * slabLen)
	pool.Trim()
	taken(slabLen)

	var loan Loan
	light.Lend(&loan, 0, 5)
	light.DropBelow(5)
	pool.Trim()
	if got := string(loan.Pieces[0]); got != "stays" {
		t.Fatalf("the loan has %q", got)
	}
	loan.Return()
	pool.Trim()
	taken(0)
}
