package main

import (
	"errors"
	"fmt"
	"os"

	"sekali/internal/cluster/peer"
)

type clusterSecretCmd struct {
	Out *string `name:"out" placeholder:"FILE" help:"Write it to a new file that only its owner can read."`
}

// Run prints the secret and nothing else. It never replaces a file, which may hold the secret of a cluster.
func (c clusterSecretCmd) Run(io streams) error {
	if c.Out == nil {
		_, err := fmt.Fprintln(io.out, peer.NewSecret())
		return err
	}

	f, err := os.OpenFile(*c.Out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("--out needs the name of a new file: %w", err)
	}
	_, err = fmt.Fprintln(f, peer.NewSecret())
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(*c.Out))
	}
	return nil
}

// secretExposure is a warning if a file's mode lets every user at the secret, and otherwise empty.
func secretExposure(file string) string {
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() || info.Mode()&0o006 == 0 {
		return ""
	}
	return fmt.Sprintf("the cluster's secret has mode %o, so any user who can reach its file can act as a node; "+
		"run: chmod o-rw %s", info.Mode().Perm(), printable(file))
}
