package consume

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
)

func TestOnlySilenceEndsAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			for range 10 {
				time.Sleep(9 * time.Second)
				_, _ = far.Write([]byte{1})
			}
		}()
		c, began := &patientConn{Conn: near, clk: clock.Real()}, time.Now()
		_ = c.SetReadDeadline(began.Add(10 * time.Second))
		got, err := io.ReadAll(c)
		if took := time.Since(began); len(got) != 10 || !errors.Is(err, os.ErrDeadlineExceeded) || took != 100*time.Second {
			t.Errorf("%d bytes in %v: %v", len(got), took, err)
		}
	})
}
