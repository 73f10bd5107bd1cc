package fsck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/testkit"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bed is a daemon of this process, by virtual time, on a data directory of the damage campaign. One goroutine uses it.
type bed struct {
	fs    vfs.FS
	sim   *clock.Sim
	srv   *broker.Server
	ended chan error
	log   testkit.Log
	c     *rawclient.Client
	addr  string
}

// lay starts a daemon. An error is why the start was refused.
func lay(fs vfs.FS, dir string, wall int64, edit ...func(*broker.Config)) (*bed, error) {
	b := &bed{fs: fs, sim: clock.NewSim(wall), ended: make(chan error, 1)}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	c := broker.Defaults()
	for name, v := range map[string]string{
		"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1",
		"log.index.interval.bytes": "400",
	} {
		if err := c.Set(name, v); err != nil {
			return nil, err
		}
	}
	c.Txns.SnapshotEvery, c.Groups.SnapshotEvery = 1, 4
	c.Store.WAL, c.Store.Recycle = false, false // a campaign that damages the ring asks for it
	c.Admin, c.Store.Dir, c.Store.FS, c.Clock = "", dir, fs, b.sim
	c.Log = slog.New(slog.NewTextHandler(&b.log, nil))
	c.Listeners = []broker.Listener{{Name: "PLAINTEXT", Ln: ln}}
	for _, fn := range edit {
		fn(&c)
	}
	if b.srv, err = broker.Open(context.Background(), c); err != nil {
		return b, errors.Join(err, ignoreClosed(ln.Close()))
	}
	go func() { b.ended <- b.srv.Serve() }()
	b.addr = ln.Addr().String()
	b.c, err = rawclient.Dial(b.addr)
	return b, err
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// pass lets seconds go by, with the housekeeping that each makes due: it has ended when it has armed its timer again.
func (b *bed) pass(seconds int) {
	for range seconds {
		armed := b.sim.Pending()
		b.sim.Advance(time.Second)
		for range 50 {
			if b.sim.Pending() >= armed {
				break
			}
			time.Sleep(50 * time.Microsecond)
		}
	}
}

// stop ends the daemon in order.
func (b *bed) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	err := b.c.Close()
	return errors.Join(err, b.srv.Shutdown(ctx), <-b.ended)
}

// answered sends a request and returns its answer.
func answered[R kmsg.Response](b *bed, r kmsg.Request) (answer R, err error) {
	resp, err := b.c.Call(r)
	if err != nil {
		return answer, fmt.Errorf("key %d: %w", r.Key(), err)
	}
	return resp.(R), nil
}
