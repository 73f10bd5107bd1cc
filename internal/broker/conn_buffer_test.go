package broker

import (
	"bufio"
	"bytes"
	"io"
	"testing"
)

// countedReads gives one piece for each read, as a socket gives what has arrived.
type countedReads struct {
	pieces [][]byte
	reads  int
}

func (r *countedReads) Read(p []byte) (int, error) {
	if len(r.pieces) == 0 {
		return 0, io.EOF
	}
	r.reads++
	n := copy(p, r.pieces[0])
	if r.pieces[0] = r.pieces[0][n:]; len(r.pieces[0]) == 0 {
		r.pieces = r.pieces[1:]
	}
	return n, nil
}

func TestReadBufferWidensAndLosesNothing(t *testing.T) {
	const size = readBuffer + 100
	request := func(b byte) []byte { return bytes.Repeat([]byte{b}, size) }
	socket := &countedReads{pieces: [][]byte{append(request(0), request(1)...), request(2), request(3)}}
	c := &conn{br: bufio.NewReaderSize(socket, readBuffer)}
	if c.widen(size); c.br.Size() != readBuffer {
		t.Error("widened before the login")
	}
	c.ident.Store(&identity{})
	for _, other := range []int{readBuffer - 4, wideReadBuffer} {
		if c.widen(other); c.br.Size() != readBuffer {
			t.Errorf("widened for %d bytes", other)
		}
	}
	got := make([]byte, size)
	for i := range byte(4) {
		before := socket.reads
		if _, err := c.br.Peek(4); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c.br, got); err != nil || !bytes.Equal(got, request(i)) {
			t.Fatalf("request %d is changed, or %v", i, err)
		}
		if reads := socket.reads - before; i >= 2 && reads != 1 {
			t.Errorf("request %d took %d reads", i, reads)
		}
		c.widen(size)
	}
}
