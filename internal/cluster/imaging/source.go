package imaging

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// source is a leader as the node that takes the backup sees it.
type source struct {
	s         *Service
	node      int32
	session   int64
	targets   []peer.Target
	tiered    []peer.Target
	toTier    bool
	names     []store.TP
	responses chan peer.BackupResponse
}

// deliver does not block. There is room for all that was asked for, the end of the stream and a broken link.
func (src *source) deliver(resp peer.BackupResponse) {
	select {
	case src.responses <- resp:
	default:
	}
}

func (src *source) ask(step peer.BackupStep) {
	req := peer.BackupRequest{Session: src.session, Step: step}
	switch step {
	case peer.BackupBegin:
		req.Partitions = src.targets
	case peer.BackupRelease:
		req.Partitions, req.OmitWindows = src.tiered, src.toTier
	}
	src.s.send(src.node, &peer.Replication{BackupRequests: []peer.BackupRequest{req}})
}

func (src *source) await(ctx context.Context, limit time.Duration) (resp peer.BackupResponse, err error) {
	late, timer := src.s.after(limit)
	defer timer.Stop()
	select {
	case resp = <-src.responses:
	case <-late:
		resp.Failure = fmt.Sprintf("no response within %v", limit)
	case <-ctx.Done():
		return resp, context.Cause(ctx)
	}

	if resp.Failure != "" {
		return resp, fmt.Errorf("node %d: %s", src.node, resp.Failure)
	}
	return resp, nil
}

// collect copies the leader's images.
func (src *source) collect(ctx context.Context, into *store.Collector) error {
	for range window {
		src.ask(peer.BackupRead)
	}

	archive := tar.NewReader(&pieceReader{ctx: ctx, src: src})
	for _, name := range src.names {
		err := into.Partition(name, func(put plog.PutFile) (marks store.Marks, err error) {
			for {
				h, err := archive.Next()
				if errors.Is(err, io.EOF) {
					return marks, io.ErrUnexpectedEOF
				}
				if err != nil {
					return marks, err
				}
				if h.Name == marksEntry {
					err := json.NewDecoder(archive).Decode(&marks)
					return marks, err
				}
				if err := put(h.Name, h.Size, archive); err != nil {
					return marks, err
				}
			}
		})
		if err != nil {
			return fmt.Errorf("copying %s: %w", name, err)
		}
	}
	return nil
}

// pieceReader asks for another piece whenever it takes one.
type pieceReader struct {
	ctx  context.Context
	src  *source
	rest []byte
}

func (r *pieceReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		resp, err := r.src.await(r.ctx, readWait)
		if err != nil {
			return 0, err
		}
		r.rest = resp.Data
		if len(r.rest) == 0 {
			return 0, io.EOF
		}
		r.src.ask(peer.BackupRead)
	}

	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
