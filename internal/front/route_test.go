package front

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
)

// survive responds as node 2, the only live one, which has no topics.
func survive(nc net.Conn) {
	var size [4]byte
	for {
		if _, err := io.ReadFull(nc, size[:]); err != nil {
			return
		}
		req := make([]byte, binary.BigEndian.Uint32(size[:]))
		_, _ = io.ReadFull(nc, req)
		out := append(make([]byte, 4), req[4:8]...)
		if kmsg.Key(req[1]) == kmsg.ApiVersions {
			resp := kmsg.ApiVersionsResponse{Version: 3}
			fronttag.Mark(&resp.UnknownTags)
			out = resp.AppendTo(out)
		} else {
			resp := kmsg.MetadataResponse{Version: 12,
				Topics:  []kmsg.MetadataResponseTopic{{ErrorCode: kerr.UnknownTopicOrPartition.Code}},
				Brokers: []kmsg.MetadataResponseBroker{{NodeID: 2, Host: "live", Port: 1}}}
			out = resp.AppendTo(append(out, 0))
		}
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		_, _ = nc.Write(out)
	}
}

func TestASilentNodeIsWaitedForOnce(t *testing.T) {
	for name, meet := range map[string]func(context.Context, Caller){
		"as a leader": func(ctx context.Context, c Caller) {
			var h held
			h.Topic, c.c.topics["t"] = "t", &route{leaders: []string{"silent:1"}, read: c.c.clk.Mono()}
			_ = c.acknowledge(ctx, Verdict{Ack: Renew}, &h)
		},
		"with a short deadline": func(ctx context.Context, c Caller) {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_, _ = c.Nodes(ctx)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newClient(clock.Real(), clientID, []string{"silent:1", "live:1"})
			defer c.Close()
			c.nodes = map[int32]string{1: "silent:1", 2: "live:1"}
			c.coordinators = map[coordinatorKey]string{txnKey("a"): "silent:1", txnKey("b"): "live:1"}
			c.remote = &Remote{Dial: func(_ context.Context, _, addr string) (net.Conn, error) {
				near, far := net.Pipe()
				if addr == "live:1" {
					go survive(far)
				}
				return near, nil
			}}
			began := time.Now()
			meet(t.Context(), c.As(Identity{}))
			if _, err := c.As(Identity{}).metadata(t.Context(), nil); err != nil || time.Since(began) > responseWait {
				t.Fatalf("%s: the next request, after %v: %v", name, time.Since(began), err)
			}
			if len(c.coordinators) != 1 || c.coordinators[txnKey("b")] == "" {
				t.Errorf("%s: the client remembers the coordinators %v", name, c.coordinators)
			}
		})
	}
}
