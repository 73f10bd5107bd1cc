package porttest

import (
	"net"
	"os/exec"
	"sync"
	"testing"
)

func TestPortIsFreeWhileProcessesStart(t *testing.T) {
	var starter sync.WaitGroup
	t.Cleanup(starter.Wait)
	starter.Go(func() {
		for t.Context().Err() == nil {
			_ = exec.CommandContext(t.Context(), "true").Run()
		}
	})

	for range 2000 {
		addrs, release, err := Reserve(1)
		if err != nil {
			t.Fatal(err)
		}

		ln, err := net.Listen("tcp", addrs[0])
		if err != nil {
			t.Fatal(err)
		}
		closeProbe(ln)
		release()
	}
}
