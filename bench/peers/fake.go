package main

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kfake"
)

// fakeWith is this program once more, as kfake: a process of its own has processor time of its own.
func fakeWith(store string) func(dir, addr string) (*exec.Cmd, error) {
	return func(dir, addr string) (*exec.Cmd, error) {
		return exec.Command(os.Args[0], "-kfake", store, "-dir", filepath.Join(dir, "data"), "-listen", addr), nil
	}
}

// serveFake serves until ctx ends.
func serveFake(ctx context.Context, store, dir, addr string) error {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return err
	}
	opts := map[string][]kfake.Opt{
		"hole": {kfake.BlackholeProduce()}, "sync": {kfake.DataDir(dir), kfake.SyncWrites()},
	}[store]
	opts = append(opts, kfake.Ports(int(at.Port())), kfake.AllowAutoTopicCreation())
	if _, err := kfake.NewCluster(opts...); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}
