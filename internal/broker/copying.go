package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/access/audit"
	"sekali/internal/backup"
	"sekali/internal/base/connlimit"
	"sekali/internal/clock"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
)

// Headers of the answer to GET /backup: how many bytes will come, about, and, behind them, why not all came.
const (
	CopyBytesHeader  = "Sekali-Bytes"
	CopyErrorTrailer = "Sekali-Error"
)

// copyServer gives copies of the data directory (backup.Send) over a socket file in it. Whoever can connect to it can
// read the files anyhow: the file system says who may, whatever the listeners ask of clients. Owner: the Server.
type copyServer struct {
	s   *Server
	srv *http.Server   // nil without a socket
	wg  sync.WaitGroup // Serve, and copies under way

	lastMs atomic.Int64 // when a backup outside the tier was last written in full
}

// startCopies listens on the socket file of the configuration. A file system without sockets costs backups alone.
func (s *Server) startCopies() {
	c := &copyServer{s: s}
	s.copies = c
	s.metrics.WatchBackups(c.lastMs.Load)
	if s.cfg.Socket == "" {
		return
	}
	ln, err := vfs.ListenLocal(s.cfg.Socket)
	if err != nil {
		s.log.Warn("no backups can be taken from this daemon", "socket", s.cfg.Socket, "err", err)
		return
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /backup", c.audited(c.backup))
	mux.HandleFunc("POST /backup", c.audited(c.toTier))
	mux.HandleFunc("PUT /backup", func(http.ResponseWriter, *http.Request) { c.noteWritten() })
	c.srv = &http.Server{Handler: mux, ReadHeaderTimeout: copyHeaderTimeout, IdleTimeout: copyIdleTimeout}
	bounded := connlimit.New(ln, connlimit.Backup)
	c.srv.ConnState = bounded.Track
	c.wg.Go(func() { _ = c.srv.Serve(bounded) }) // returns at close
}

// stopCopies ends copies that are under way, and returns when none is.
func (s *Server) stopCopies() (err error) {
	if s.copies == nil {
		return nil
	}
	if s.copies.srv != nil {
		err = s.copies.srv.Close()
	}
	s.copies.wg.Wait()
	return err
}

func (c *copyServer) audited(take func(http.ResponseWriter, *http.Request) bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !c.audit(audit.ViaSocket, func() bool { return take(w, r) }) {
			http.Error(w, "the daemon stops", http.StatusServiceUnavailable)
		}
	}
}

// audit runs a backup unless the node stops, and records whether it succeeded.
func (c *copyServer) audit(via audit.Via, take func() bool) (ran bool) {
	s := c.s
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		return false
	}
	c.wg.Add(1)
	s.mu.Unlock()
	defer c.wg.Done()
	event := audit.Event{Kind: audit.Backup, Actor: audit.Actor{Via: via}, Outcome: audit.Started}
	s.audit.Record(event)
	event.Outcome = audit.Failure
	defer func() { s.audit.Record(event) }()
	if take() {
		event.Outcome = audit.Success
	}
	return true
}

func (c *copyServer) backup(w http.ResponseWriter, r *http.Request) (ok bool) {
	s := c.s
	if err := s.core.Tier().AdmitBackup(r.FormValue("target"), r.FormValue("endpoint")); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return false
	}
	image, err := c.nextImage(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return false
	}
	defer image.Close()
	w.Header().Set(CopyBytesHeader, strconv.FormatInt(image.Size(), 10))
	w.Header().Set("Trailer", CopyErrorTrailer)
	if err := c.send(c.patient(w), image); err != nil {
		w.Header().Set(CopyErrorTrailer, strings.Join(strings.Fields(err.Error()), " "))
		return false
	}
	if err := tierbackup.Lacks(image); err != nil {
		w.Header().Set(CopyErrorTrailer, err.Error())
	}
	return true
}

// nextImage waits briefly for a copy that is under way. Its receiver may have failed just now, and be asking again.
func (c *copyServer) nextImage(ctx context.Context) (corenode.Image, error) {
	const wait, pause = 2 * time.Second, 20 * time.Millisecond

	for until := c.s.clk.Mono() + wait; ; clock.SleepUnless(c.s.clk, pause, ctx.Done()) {
		image, err := c.s.core.Image(ctx)
		if !errors.Is(err, store.ErrImaged) || ctx.Err() != nil || c.s.clk.Mono() >= until {
			return image, err
		}
	}
}

// noteWritten takes the word of a copy's receiver. That a copy was sent does not show that its disk had room for it.
func (c *copyServer) noteWritten() { c.lastMs.Store(c.s.clk.Wall()) }

// send writes the archive of an image, and logs the outcome.
func (c *copyServer) send(w io.Writer, image tierbackup.Image) error {
	s := c.s
	began := s.clk.Mono()
	s.log.Info("a copy of the data directory begins", "bytes", image.Size())
	if err := backup.Send(w, image, time.UnixMilli(s.clk.Wall()).UTC().Format(time.RFC3339)); err != nil {
		s.log.Error("a copy of the data directory failed", "err", err)
		return err
	}
	if err := tierbackup.Lacks(image); err != nil {
		s.log.Error("a copy of the data directory refers to missing objects", "err", err)
	}
	s.log.Info("a copy of the data directory was taken", "took", s.clk.Mono()-began)
	return nil
}

func (c *copyServer) patient(w http.ResponseWriter) *patient {
	out := &patient{w: w, rc: http.NewResponseController(w)}
	out.timer = c.s.clk.AfterFunc(copyStallMax, out.giveUp)
	out.timer.Stop()
	return out
}

// patient writes to a client that may be slow, but not asleep: retention gives no room back while a copy is taken.
type patient struct {
	w     io.Writer
	rc    *http.ResponseController
	timer clock.Timer
}

// Write implements io.Writer.
func (p *patient) Write(b []byte) (int, error) {
	p.timer.Reset(copyStallMax)
	defer p.timer.Stop()
	n, err := p.w.Write(b)
	if err != nil {
		err = fmt.Errorf("whoever takes it does not read on: %w", err)
	}
	return n, err
}

func (p *patient) giveUp() { _ = p.rc.SetWriteDeadline(past) }
