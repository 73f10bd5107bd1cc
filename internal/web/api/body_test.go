package api

import (
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/base/buf"
)

// deadlineWriter passes a handler's read deadline on to a connection, as net/http does.
type deadlineWriter struct {
	http.ResponseWriter
	nc net.Conn
}

func (w deadlineWriter) SetReadDeadline(t time.Time) error { return w.nc.SetReadDeadline(t) }

func TestASlowBodyGetsTimeWhileItMovesAndMemoryLasts(t *testing.T) {
	for _, x := range []struct {
		perSecond, others int64
		arrives           bool
	}{{2000, 0, true}, {500, 0, false}, {2000, 100 << 20, false}} {
		synctest.Test(t, func(t *testing.T) {
			pool, logged := buf.New(256<<20), false
			b := body{API: New(Config{Limits: Limits{RequestBytes: 1 << 20, Timeout: 30 * time.Second}, Pool: pool,
				Release: pool.Release, Warn: func(string, ...any) { logged = true }})}
			defer b.release()
			b.bodies.Add(x.others)
			near, far := net.Pipe()
			_ = near.SetReadDeadline(time.Now().Add(b.Timeout))
			result := make(chan error, 1)
			go func() {
				result <- b.read(deadlineWriter{nc: near}, &http.Request{Body: io.NopCloser(near), ContentLength: -1})
				_ = near.Close()
			}()
			for range 100 { // never at the instant of a deadline
				time.Sleep(time.Second + time.Millisecond)
				_, _ = far.Write(make([]byte, x.perSecond))
			}
			_ = far.Close()
			if err := <-result; (err == nil) != x.arrives || logged == x.arrives || x.arrives && len(b.bytes) != 200_000 {
				t.Errorf("%+v: %d bytes, logged %v: %v", x, len(b.bytes), logged, err)
			}
		})
	}
}
