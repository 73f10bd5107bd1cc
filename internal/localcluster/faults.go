package localcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// FlushCalls are the system calls that wait for the device. Kafka flushes its indexes with msync.
const FlushCalls = "fsync,fdatasync,syncfs,msync"

// DelayFlushes makes each flush of the running node take so much longer, until the returned strace is killed.
func (n *Node) DelayFlushes(by time.Duration) (*Process, error) {
	log := n.Dir + ".strace"
	if err := os.RemoveAll(log); err != nil {
		return nil, err
	}

	p, err := Launch(exec.Command("strace", "-f", "-p", fmt.Sprint(n.PID()), "-o", os.DevNull, "-e", "signal=none",
		"-e", "trace="+FlushCalls, "-e", fmt.Sprint("inject=", FlushCalls, ":delay_enter=", by.Microseconds())), log)
	if err != nil {
		return nil, err
	}

	return p, p.Await(requestLimit, func() error {
		text, err := os.ReadFile(log)
		if err == nil && !bytes.Contains(text, []byte(" attached")) {
			err = errors.New("strace has not attached")
		}
		return err
	})
}

// PowerOff kills the node and removes its receipts from shared memory, so that its next start follows a reboot. Writes
// that it had not flushed stay.
func (n *Node) PowerOff() error { return errors.Join(n.Kill(), RemoveReceipts(n.Dir)) }

// RemoveReceipts does to a data directory's receipts what a reboot does.
func RemoveReceipts(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}

	names, err := filepath.Glob(fmt.Sprintf("/dev/shm/sekali-%d-*", os.Geteuid()))
	for _, name := range names {
		if text, _ := os.ReadFile(name); bytes.HasPrefix(text, []byte(dir+"\x00")) { // others' files come and go
			err = errors.Join(err, os.Remove(name))
		}
	}
	return err
}

// PowerOffAll is PowerOff for all nodes at one moment.
func (c *Cluster) PowerOffAll() error {
	err := c.KillAll()
	for _, n := range c.Nodes {
		err = errors.Join(err, n.PowerOff())
	}
	return err
}

// FromQuorumLeader returns all nodes by id, but rotated so that the leader of the metadata quorum is first.
func (c *Cluster) FromQuorumLeader(ctx context.Context) ([]*Node, error) {
	leader, _, err := c.QuorumLeader(ctx)
	if err != nil {
		return nil, err
	}
	return slices.Concat(c.Nodes[leader.ID-1:], c.Nodes[:leader.ID-1]), nil
}
