package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/cli/config"
	"sekali/internal/clock"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
)

// bucketFlags give a command the sekali.tier settings.
type bucketFlags struct {
	Config string   `name:"config" placeholder:"FILE" help:"The broker's settings, which say how to reach the bucket."`
	Set    []string `name:"set" sep:"none" placeholder:"NAME=VALUE" help:"${set_override}"`
}

// open returns the store at a URL. The empty one stands for sekali.tier.url, and gives nil if that is not set.
func (f bucketFlags) open(url string) (blob.Store, error) {
	conf, err := (&checkCmd{Config: f.Config, Set: f.Set}).settings()
	if err != nil {
		return nil, err
	}
	return openBucket(conf, url)
}

// find returns the store at a URL or a path. Unlike open, it fails if neither place nor sekali.tier.url names one.
func (f bucketFlags) find(place string) (blob.Store, error) {
	if place != "" && !bucket.IsURL(place) {
		dir, err := filepath.Abs(place)
		return blob.NewDir(vfs.OS(), dir), err
	}
	found, err := f.open(place)
	if found == nil && err == nil {
		err = errors.New("name the bucket or directory, or give sekali.tier.url by --config or --set")
	}
	return found, err
}

// findExisting is like find, but rejects a missing directory. To a reader, a mistyped one would look like an empty
// bucket.
func (f bucketFlags) findExisting(place string) (blob.Store, error) {
	found, err := f.find(place)
	if err != nil {
		return nil, err
	}

	if dir, local := strings.CutPrefix(found.String(), "file://"); local {
		if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("the directory %s does not exist", printable(dir))
		}
	}
	return found, nil
}

func openBucket(conf *config.Resolved, url string) (blob.Store, error) {
	get := func(name string) string { return conf.Get("sekali.tier." + name) }
	c := bucket.Config{URL: get("url"), Endpoint: get("endpoint"), Region: get("region"), CAFile: get("ca.file"),
		CredentialsFile: get("credentials.file"), TokenFile: get("web.identity.token.file"),
		RoleARN: get("web.identity.role.arn"), STSEndpoint: get("web.identity.endpoint")}
	if err := c.Check(); err != nil {
		return nil, err
	}

	c.URL = cmp.Or(url, c.URL)
	if c.URL == "" {
		return nil, nil
	}
	return bucket.Open(c, vfs.OS(), clock.Real())
}

// receiver stores what the daemon sends, which is about size bytes.
type receiver func(r io.Reader, size int64, count func(int64)) (*backup.Manifest, error)

// receiver rejects a target that cannot take a backup, before the daemon is asked for one.
func (c *backupCmd) receiver(ctx context.Context) (receiver, error) {
	if strings.HasPrefix(c.Target, "s3://") {
		objects, err := c.Bucket.open(c.Target)
		if err != nil {
			return nil, err
		}
		to := backup.Location{Bucket: objects}
		return func(r io.Reader, _ int64, count func(int64)) (*backup.Manifest, error) {
			return to.Receive(ctx, r, count)
		}, to.Vacant(ctx)
	}

	if err := bucket.RequireLocal(c.Target); err != nil {
		return nil, fmt.Errorf("%w. A bucket is named as s3://BUCKET/PREFIX", err)
	}
	return func(r io.Reader, size int64, count func(int64)) (*backup.Manifest, error) {
		return backup.Receive(r, vfs.OS(), c.Target, size, count)
	}, tierbackup.CheckDirectory(vfs.OS(), c.Target, c.Dir)
}

// place tells the daemon where the backup goes, so that it can refuse its own bucket.
func (c *backupCmd) place() (url.Values, error) {
	to, err := c.Bucket.find(c.Target)
	if err != nil {
		return nil, err
	}

	place := url.Values{"target": {to.String()}}
	if bucket.IsURL(c.Target) {
		conf, err := (&checkCmd{Config: c.Bucket.Config, Set: c.Bucket.Set}).settings()
		if err != nil {
			return nil, err
		}
		place.Set("endpoint", conf.Get("sekali.tier.endpoint"))
	}
	return place, nil
}

// toTier has the daemon put a backup into its own bucket.
func (c *backupCmd) toTier(ctx context.Context, s streams) error {
	resp, err := c.ask(ctx, http.MethodPost, nil)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()

	bar, lines := newMeter(s.err, "uploading"), json.NewDecoder(resp.Body)
	var state tierbackup.Progress

	// The daemon sends lines of progress. The last one has the backup's name or an error.
	for err == nil && state.Name+state.Error == "" {
		before := state
		err = lines.Decode(&state)
		if state.Total != before.Total {
			bar.begin(state.Total)
		}
		if state.Done > before.Done {
			bar.add(state.Done - before.Done)
		}
	}
	bar.end()

	switch {
	case err != nil:
		return fmt.Errorf("the daemon did not confirm the backup: %w", err)
	case state.Error != "" && state.Name != "":
		return fmt.Errorf("%s: %s", state.Name, state.Error)
	case state.Error != "":
		return fmt.Errorf("the backup failed: %s", state.Error)
	}
	fmt.Fprintf(s.out, "%s holds the backup %s\n", state.URL, state.Name)
	return nil
}
