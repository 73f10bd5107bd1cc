package failfast

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// pair plays the nodes one:1 and two:1. Any other address is another name of the first.
type pair struct {
	delay    atomic.Int64 // of each response of node 1, in seconds
	unlisted atomic.Bool  // node 2 does not list node 1
	lookups  atomic.Int64
}

// socketPipe is a pipe whose reads fail as those of a closed socket do.
type socketPipe struct{ net.Conn }

func (s socketPipe) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if errors.Is(err, io.ErrClosedPipe) {
		err = net.ErrClosed
	}
	return n, err
}

func (p *pair) connect(t *testing.T) *kgo.Client {
	dial := func(_ context.Context, _, addr string) (net.Conn, error) {
		near, far := net.Pipe()
		go p.serve(t.Context(), addr != "two:1", far)
		return socketPipe{near}, nil
	}
	cl, err := kgo.NewClient(append(NewWatch(clock.Real()).Options(dial), kgo.SeedBrokers("alias:1"),
		kgo.DisableClientMetrics(), kgo.RequestTimeoutOverhead(time.Minute))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)

	if err := fetch(t, cl.Broker(1)); err != nil {
		t.Fatal(err)
	}
	return cl
}

func fetch(t *testing.T, from *kgo.Broker) error {
	_, err := from.Request(t.Context(), new(kmsg.FetchRequest))
	return err
}

func (p *pair) serve(ctx context.Context, first bool, nc net.Conn) {
	for size := make([]byte, 4); ; {
		if _, err := io.ReadFull(nc, size); err != nil {
			return
		}
		req := make([]byte, binary.BigEndian.Uint32(size))
		_, _ = io.ReadFull(nc, req)
		if first {
			clock.SleepUnless(clock.Real(), time.Duration(p.delay.Load())*time.Second, ctx.Done())
		}

		resp := kmsg.ResponseForKey(int16(req[1]))
		resp.SetVersion(int16(req[3]))
		switch resp := resp.(type) {
		case *kmsg.ApiVersionsResponse:
			resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 1, MaxVersion: 4}, {ApiKey: 3, MaxVersion: 4}}
		case *kmsg.MetadataResponse:
			p.lookups.Add(1)
			resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "one", Port: 1}, {NodeID: 2, Host: "two", Port: 1}}
			if !first && p.unlisted.Load() {
				resp.Brokers = resp.Brokers[1:]
			}
		}

		out := resp.AppendTo(append(make([]byte, 4), req[4:8]...))
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		_, _ = nc.Write(out)
	}
}

func TestWaitEndsWhenTheNodeIsNoLongerListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pair
		cl := p.connect(t)
		p.delay.Store(3600)
		const fencedAfter = 7 * time.Second
		time.AfterFunc(fencedAfter, func() { p.unlisted.Store(true) })

		began := time.Now()
		err := fetch(t, cl.Broker(1))
		if took := time.Since(began); took < fencedAfter || took > fencedAfter+askPause {
			t.Errorf("the request ended after %v", took)
		}
		if !kgo.IsRetryableBrokerErr(err) {
			t.Errorf("the client would not try again after: %v", err)
		}
		if op, is := errors.AsType[*net.OpError](err); is && op.Op == "dial" {
			t.Errorf("a request that was sent passes for unsent: %v", err)
		}
	})
}

func TestListedNodeMayBeSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pair
		cl := p.connect(t)
		p.delay.Store(50)
		if err := fetch(t, cl.Broker(1)); err != nil {
			t.Error(err)
		}
	})
}

func TestSlowBootstrapAddressIsReachedInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pair
		cl := p.connect(t)
		p.delay.Store(3)
		if _, err := cl.SeedBrokers()[0].RetriableRequest(t.Context(), new(kmsg.MetadataRequest)); err != nil {
			t.Error(err)
		}
	})
}

func TestNodeThatRespondsCostsNoLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pair
		cl := p.connect(t)
		before := p.lookups.Load()
		for range 5 {
			time.Sleep(2 * silenceMin)
			if err := fetch(t, cl.Broker(1)); err != nil {
				t.Fatal(err)
			}
		}
		if n := p.lookups.Load() - before; n != 0 {
			t.Errorf("%d lookups", n)
		}
	})
}
