package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"sekali/internal/broker"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// backupCmd copies the directory of a running daemon, which it reaches over the socket file in it.
type backupCmd struct {
	Dir    string `arg:"" name:"dir" help:"Data directory of a running broker; that of any node stands for its cluster."`
	Target string `arg:"" optional:"" name:"target" help:"A directory that is missing or empty, or s3://BUCKET/PREFIX."`

	ToTier bool        `name:"to-tier" help:"Into the bucket of the broker's tiered storage, in place of a target."`
	Bucket bucketFlags `embed:""`
}

// Validate demands one place for the backup.
func (c *backupCmd) Validate() error {
	if c.ToTier == (c.Target != "") {
		return errors.New(`expected either "<target>" or --to-tier`)
	}
	return nil
}

// Run asks for a copy and writes it.
func (c *backupCmd) Run(io streams) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if c.ToTier {
		return c.toTier(ctx, io)
	}
	receive, err := c.receiver(ctx)
	if err != nil {
		return err
	}
	place, err := c.place()
	if err != nil {
		return err
	}
	resp, err := c.ask(ctx, http.MethodGet, place)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	size, err := strconv.ParseInt(resp.Header.Get(broker.CopyBytesHeader), 10, 64)
	if err != nil {
		return fmt.Errorf("the daemon's answer has no size: %w", err)
	}
	bar, total := newMeter(io.err, "copying"), int64(0)
	bar.begin(size)
	m, err := receive(resp.Body, size, func(n int64) {
		total += n
		bar.add(n)
	})
	bar.end()
	if err != nil {
		return unfinished(err, resp)
	}
	fmt.Fprintf(io.out, "%s is a backup of %s as it was at %s: %d files, %d bytes\n", c.Target, c.Dir, m.Taken, m.Files(),
		total)
	switch strings.ToLower(filepath.Ext(c.Target)) {
	case ".tar", ".tgz", ".gz", ".bz2", ".xz", ".zst", ".zip":
		fmt.Fprintf(io.err, "warning: %s is a directory, not an archive\n", c.Target)
	}
	if err := lacking(resp); err != nil {
		return err
	}
	c.reportWritten(ctx)
	return nil
}

// reportWritten tells the daemon, for its metrics, that the backup is whole. The backup is good even if that fails.
func (c *backupCmd) reportWritten(ctx context.Context) {
	if resp, err := c.ask(ctx, http.MethodPut, nil); err == nil {
		_ = resp.Body.Close()
	}
}

// lacking returns what the daemon says after a whole copy, which is that it refers to missing objects.
func lacking(resp *http.Response) error {
	_, _ = io.Copy(io.Discard, resp.Body) // the trailer comes last
	if why := resp.Trailer.Get(broker.CopyErrorTrailer); why != "" {
		return errors.New(why)
	}
	return nil
}

// ask sends the request; the copy is the body of the answer.
func (c *backupCmd) ask(ctx context.Context, method string, query url.Values) (*http.Response, error) {
	name := filepath.Join(c.Dir, store.SocketFile)
	client := http.Client{Transport: &http.Transport{
		DisableCompression: true,
		DialContext:        func(ctx context.Context, _, _ string) (net.Conn, error) { return vfs.DialLocal(ctx, name) },
	}}
	req, err := http.NewRequestWithContext(ctx, method, "http://sekali/backup?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	switch {
	case errors.Is(err, iofs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		if errors.Is(store.RejectClusterNode(vfs.OS(), c.Dir, ""), store.ErrClusterNode) {
			return nil, fmt.Errorf("%s belongs to a node of a cluster that is not serving; the cluster is backed up through "+
				"any node that is", c.Dir)
		}
		if _, err := os.Stat(c.Dir); errors.Is(err, iofs.ErrNotExist) {
			return nil, fmt.Errorf("there is no directory %s; name the one that the daemon has as --data", c.Dir)
		}
		return nil, fmt.Errorf("no daemon serves %s; start it first. To move what a stopped one has left, copy it as it is, "+
			"all of it", c.Dir)
	case errors.Is(err, iofs.ErrPermission):
		return nil, fmt.Errorf("only the user of the daemon, or root, may copy its data: %w", err)
	case err != nil:
		return nil, err
	}
	if resp.StatusCode == http.StatusMethodNotAllowed {
		return nil, errors.Join(errors.New("the daemon is of a version without tiered storage"), resp.Body.Close())
	}
	if resp.StatusCode != http.StatusOK {
		text, err := io.ReadAll(io.LimitReader(resp.Body, 4096))
		return nil, errors.Join(fmt.Errorf("the daemon refuses: %s", strings.TrimSpace(string(text))), err, resp.Body.Close())
	}
	return resp, nil
}

// unfinished adds to an error what the daemon says, if the copy ended because of it.
func unfinished(err error, resp *http.Response) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		if why := resp.Trailer.Get(broker.CopyErrorTrailer); why != "" {
			return fmt.Errorf("the daemon ended the copy: %s", why)
		}
		return fmt.Errorf("the daemon went away, there is no backup: %w", err)
	}
	return err
}
