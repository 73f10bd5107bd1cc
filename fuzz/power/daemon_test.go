//go:build linux

package main

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestLossesOfALogThatIsBeingWritten(t *testing.T) {
	const loss = `{"msg":"data loss","topic":"kept","partition":1,"records":7}` + "\n"
	const serving = `{"msg":"serving"}` + "\n"
	d := &daemon{logName: filepath.Join(t.TempDir(), "log")}
	losses := func(said string) (map[place]int64, error) {
		if err := os.WriteFile(d.logName, []byte(said), 0o600); err != nil {
			t.Fatal(err)
		}
		return d.losses()
	}
	for n := range len(serving) + 1 {
		if got, err := losses(loss + serving[:n]); err != nil || !maps.Equal(got, map[place]int64{{"kept", 1}: 7}) {
			t.Errorf("with %q behind the loss: %v, %v", serving[:n], got, err)
		}
	}
	if _, err := losses(loss + "panic: at the start\n"); err == nil {
		t.Error("a whole line that is not JSON passes")
	}
}
