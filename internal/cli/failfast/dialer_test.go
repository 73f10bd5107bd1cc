package failfast

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"time"

	"sekali/internal/clock"
)

// listen returns the address of a node that greets every connection, or of a frozen one.
func listen(t *testing.T, responds bool) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	if responds {
		go func() {
			for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
				_, _ = nc.Write([]byte{1})
				_ = nc.Close()
			}
		}()
	}
	return ln.Addr().String()
}

// greet dials and reads a byte.
func greet(t *testing.T, d *Dialer, addr string) error {
	nc, err := d.Dial(t.Context(), "tcp", addr)
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	_, err = nc.Read(make([]byte, 1))
	return err
}

func TestSilentNodeFailsAsADial(t *testing.T) {
	for _, config := range []*tls.Config{nil, {MinVersion: tls.VersionTLS13}} {
		d := &Dialer{Clock: clock.Real(), Timeout: time.Minute}
		if err := greet(t, d, listen(t, true)); err != nil {
			t.Fatal(err)
		}

		if config != nil {
			d.TLS = config.Clone
		}
		err := greet(t, d, listen(t, false))
		if op, is := errors.AsType[*net.OpError](err); !is || op.Op != "dial" || !op.Timeout() {
			t.Errorf("with TLS %v: %v", config != nil, err)
		}
	}
}

func TestSlowNodeGetsMoreTimeUntilThereIsNoLimit(t *testing.T) {
	clk := clock.NewSim(0)
	d := &Dialer{Clock: clk}
	want := func(addr string, limit time.Duration, avoided bool) {
		t.Helper()
		if gotLimit, gotAvoided := d.limitFor(addr); gotLimit != limit || gotAvoided != avoided {
			t.Errorf("%s: limit %v, avoided %v; want %v, %v", addr, gotLimit, gotAvoided, limit, avoided)
		}
	}

	want("first", 0, false)
	d.responded("first", 125*time.Millisecond)
	want("first", 0, false)

	for limit := time.Second; limit <= 4*time.Second; limit *= 2 {
		want("slow", limit, false)
		d.missed("slow", limit)
		d.missed("slow", limit)
		if limit < 4*time.Second {
			want("slow", 2*limit, true)
		}
		clk.Advance(2 * limit)
	}
	want("slow", 0, false)

	d.responded("slow", 5*time.Second)
	want("slow", 20*time.Second+grace, false)
}
