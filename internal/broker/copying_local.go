package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"syscall"

	"sekali/internal/access/audit"
	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/front"
	"sekali/internal/tier/tierbackup"
)

// Backup writes a backup into a directory, for the program that runs the node. Its errors have the kinds of package
// front, apart from those of reading and writing files. Shutdown ends it, and waits for it.
func (s *Server) Backup(ctx context.Context, dir string) error {
	err := front.ErrClosed
	s.copies.audit(audit.ViaProcess, func() bool {
		err = s.copies.toDirectory(ctx, dir)
		return err == nil || errors.Is(err, tierbackup.ErrLacking)
	})
	return err
}

func (c *copyServer) toDirectory(ctx context.Context, dir string) error {
	if err := c.interrupted(ctx); err != nil {
		return err
	}
	dir, err := c.checkTarget(dir)
	if err != nil {
		return fmt.Errorf("%w: %w", front.ErrInvalid, err)
	}

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// The image is sent through a pipe to the code that receives a backup over the socket, so both write the same files.
	r, w := io.Pipe()
	running.Go(func() {
		select {
		case <-ctx.Done():
		case <-c.s.stopped:
		case <-c.s.core.Lost():
		}
		w.CloseWithError(c.interrupted(ctx)) // ends both sides of the copy
		cancel()                             // and the image's waits for the bucket
	})

	image, err := c.s.core.Image(ctx)
	if err != nil {
		return cmp.Or(c.interrupted(ctx), fmt.Errorf("%w: %w", front.ErrRejected, err))
	}
	defer image.Close()

	received := make(chan error, 1)
	go func() {
		_, err := backup.Receive(r, c.s.cfg.Store.FS, dir, image.Size(), func(int64) {})
		if err == nil {
			_, _ = io.Copy(io.Discard, r) // the end of the archive, behind the manifest
		}
		r.CloseWithError(err)
		received <- err
	}()
	w.CloseWithError(c.send(w, image))

	if err := cmp.Or(<-received, tierbackup.Lacks(image)); errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: %w", front.ErrFull, err)
	} else if errors.Is(err, tierbackup.ErrLacking) {
		return fmt.Errorf("%w: %w", front.ErrNotFound, err)
	} else if err != nil {
		return fmt.Errorf("sekali: %w", err)
	}

	c.noteWritten()
	return nil
}

// interrupted returns why a copy must end, or nil.
func (c *copyServer) interrupted(ctx context.Context) error {
	select {
	case <-c.s.stopped:
	case <-c.s.core.Lost():
	default:
		return ctx.Err()
	}
	return front.ErrClosed
}

// checkTarget returns the absolute path of a directory that can take a backup.
func (c *copyServer) checkTarget(dir string) (string, error) {
	if dir == "" {
		return "", errors.New("the name of the backup's directory is empty")
	}
	if err := bucket.RequireLocal(dir); err != nil {
		return "", err
	}

	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}

	store := &c.s.cfg.Store
	if err := tierbackup.CheckDirectory(store.FS, dir, store.Dir); err != nil {
		return "", err
	}
	return dir, c.s.core.Tier().AdmitBackup(blob.NewDir(store.FS, dir).String(), "")
}
