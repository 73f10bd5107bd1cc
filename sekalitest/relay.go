package sekalitest

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"

	"sekali/internal/clock"
)

const (
	sizeBytes = 4 // before each frame
	// pipelineMax bounds the requests of a connection that await a response; more wait in its socket.
	pipelineMax = 1024
)

// relay carries one Kafka connection frame by frame, and applies the rules to it.
type relay struct {
	*splice
	b       *Broker
	node    *node
	process *process
	pending chan *exchange // forwarded requests that await a response, in order
	last    *exchange      // the latest of them
}

// exchange is a request that was forwarded.
type exchange struct {
	hold     bool          // the response is not sent on, but left in the next field
	response []byte        // valid after done
	done     chan struct{} // closed when the response is sent or held
}

func (b *Broker) relayKafka(n *node, client net.Conn) {
	p := n.process.Load()
	if p == nil {
		reset(client)
		return
	}
	s := b.spliceTo(p, p.kafka, client)
	if s == nil {
		return
	}

	r := &relay{splice: s, b: b, node: n, process: p, pending: make(chan *exchange, pipelineMax)}
	b.goroutines.Go(r.responses)
	r.requests()
	r.cut()
}

// readFrame returns a frame with its size. It allocates only for bytes that arrive.
func readFrame(from io.Reader) ([]byte, error) {
	var frame bytes.Buffer
	if _, err := io.CopyN(&frame, from, sizeBytes); err != nil {
		return nil, err
	}
	size := int32(binary.BigEndian.Uint32(frame.Bytes()))
	_, err := io.CopyN(&frame, from, int64(size))
	return frame.Bytes(), err
}

func (r *relay) requests() {
	for ok := true; ok; {
		frame, err := readFrame(r.client)
		if err != nil {
			return
		}

		req := parse(frame)
		if f := r.b.faults.claim(req, r.process); f != nil {
			ok = r.apply(f, req)
		} else {
			ok = r.forward(req, false)
		}
	}
}

func (r *relay) responses() {
	defer r.serverClosed()
	for {
		frame, err := readFrame(r.server)
		if err != nil {
			return
		}

		select {
		case e := <-r.pending:
			if e.hold {
				e.response = frame
			} else if !r.send(frame) {
				return
			}
			close(e.done)
		case <-r.ctx.Done():
			return
		}
	}
}

// The methods below return whether the connection goes on.

func (r *relay) send(frame []byte) bool {
	_, err := r.toClient.Write(frame)
	return err == nil
}

func (r *relay) forward(req *request, hold bool) bool {
	if req.getsResponse() {
		r.last = &exchange{hold: hold, done: make(chan struct{})}
		select {
		case r.pending <- r.last:
		case <-r.ctx.Done():
			return false
		}
	}
	_, err := r.server.Write(req.frame)
	return err == nil
}

// drain waits for the responses to all that was forwarded.
func (r *relay) drain() bool {
	if r.last == nil {
		return true
	}
	select {
	case <-r.last.done:
		return true
	case <-r.ctx.Done():
		return false
	}
}

// apply carries out a fault that has claimed req. Earlier requests get their responses first, and later ones wait, so
// the fault hits this request alone.
func (r *relay) apply(f *Fault, req *request) bool {
	do := f.rule.Do
	broken := do.needsResponse() && !r.forward(req, true)
	if broken || !r.drain() {
		f.release()
		return false
	}

	if f.acksOnly && !req.acknowledgedBy(r.last.response) {
		f.release()
		return r.send(r.last.response)
	}

	if do.kind == killAfter && r.node.process.Load() == r.process {
		r.b.kill([]*node{r.node}, false)
	}
	f.fire()
	switch do.kind {
	case delay:
		return clock.SleepUnless(r.b.clock, do.delay, r.ctx.Done()) && r.send(r.last.response)
	case refuse:
		return req.getsResponse() && r.send(req.rejection(do.code)) // with acks=0 a broker can only hang up
	}
	return false
}
