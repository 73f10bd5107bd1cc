package etcdmeta

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"sekali/internal/base/connlimit"
	"sekali/internal/clock"
	"sekali/internal/storage/space"
	"sekali/internal/vfs"
)

const (
	// With less than startBytes free, a member runs with log files of tightLogBytes until the process ends.
	startBytes    = 40 << 20
	tightLogBytes = 2 << 20
	// aheadBytes are reserved behind the used part of the database.
	aheadBytes = 8 << 20
	purgeEvery = 30 * time.Second
)

// makeSpace lets a member start on a full disk, by freeing the blocks that its log holds for later entries.
func makeSpace(fs vfs.FS, dir string) (tight bool, err error) {
	logs := datadir.ToWALDir(dir)
	enough := func() bool {
		_, free, err := fs.Free(dir)
		return err != nil || free >= startBytes
	}
	if enough() {
		return false, nil
	}

	// The file that etcd has prepared for its next log goes first, and then, if need be, the unused end of the last log.
	names, err := fs.ReadDir(logs)
	err = vfs.IgnoreMissing(err) // a new member has no log yet
	last := ""
	for _, name := range names {
		switch path.Ext(name) {
		case ".tmp": // XFS frees the blocks of a removed file only later
			err = errors.Join(err, withFile(fs, path.Join(logs, name), func(f vfs.File) error { return f.Truncate(0) }))
		case ".wal":
			last = path.Join(logs, name)
		}
	}

	if err != nil || enough() {
		return false, err
	}
	if last == "" {
		return true, nil
	}

	content, err := vfs.ReadFile(fs, last)
	// An entry may end in zeros, but in far fewer than are kept.
	if keep := len(bytes.TrimRight(content, "\x00"))&^4095 + tightLogBytes; keep < len(content) {
		err = withFile(fs, last, func(f vfs.File) error { return f.Truncate(int64(keep)) })
	}
	return true, err
}

// FreeReserved frees, if the disk is nearly full, the blocks that a stopped member's log holds for later entries.
func FreeReserved(fs vfs.FS, dir string) error {
	_, err := makeSpace(fs, dir)
	return err
}

// fitDisk comes before anything is written in the member's directory.
func (s *Store) fitDisk() {
	tight, err := makeSpace(vfs.OS(), s.cfg.Dir)
	if err != nil {
		s.cfg.Log.Warn("cannot free space for etcd's start", "err", err)
	}
	if tight {
		shrink()
		wal.SegmentSizeBytes = tightLogBytes
	}
}

func withFile(fs vfs.FS, name string, use func(vfs.File) error) error {
	f, err := fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(use(f), f.Close())
}

// reserveAhead keeps blocks ready for the database to grow into. Its file is sparse, and etcd does not survive a commit
// that fails.
func (s *Store) reserveAhead() {
	fs, name := vfs.OS(), datadir.ToBackendFileName(s.cfg.Dir)
	var db backend.Backend
	var reserved int64
	for more := true; more; more = s.sleep(s.life, space.TendEvery) {
		if now := s.srv.Backend(); now != db { // a snapshot from the leader is another file
			db, reserved = now, 0
		}
		used := db.Size()
		if reserved-used > aheadBytes*3/4 {
			continue
		}

		_, free, err := fs.Free(s.cfg.Dir)
		from, to := max(used, reserved), used+min(aheadBytes, free/8)
		if err == nil && to > from &&
			withFile(fs, name, func(f vfs.File) error { return vfs.AllocateRange(f, from, to-from) }) == nil {
			reserved = to
		}
	}
}

// resumePurge takes over the removal of old files, which etcd gives up at its first error. If message is about that, it
// returns true when the member stops.
func (s *Store) resumePurge(message string) bool {
	if !strings.HasPrefix(message, "failed to purge ") {
		return false
	}
	s.cfg.Log.Warn("etcd's old files are removed later: the process is short of file descriptors or disk space")

	// With a stop channel that is closed already, each of etcd's purges makes one pass and ends.
	stop, c := s.srv.StoppingNotify(), &s.srv.Cfg
	once := make(chan struct{})
	close(once)
	for clock.SleepUnless(s.cfg.Clock, purgeEvery, stop) {
		for _, suffix := range []string{"snap.db", "snap"} {
			done, _ := fileutil.PurgeFileWithoutFlock(nil, c.SnapDir(), suffix, c.MaxSnapFiles, purgeEvery, once)
			<-done
		}
		done, _ := fileutil.PurgeFileWithDoneNotify(nil, c.WALDir(), "wal", c.MaxWALFiles, purgeEvery, once)
		<-done
	}
	return true
}

// listenBounded is etcd's listener with a limit on the connections that have not shown a certificate. The function is
// for http.Server.ConnState.
func listenBounded(addr string, info transport.TLSInfo) (net.Listener, func(net.Conn, http.ConnState), error) {
	plain, err := transport.NewListenerWithOpts(addr, "http",
		transport.WithTimeout(rafthttp.ConnReadTimeout, rafthttp.ConnWriteTimeout))
	if err != nil {
		return nil, nil, err
	}
	bounded := connlimit.New(plain, connlimit.Etcd)
	ln, err := transport.NewTLSListener(bounded, &info) // it returns connections after their handshake
	if err != nil {
		return nil, nil, errors.Join(err, plain.Close())
	}
	return ln, func(c net.Conn, state http.ConnState) {
		if secure, ok := c.(*tls.Conn); ok && state == http.StateNew {
			bounded.Exempt(secure.NetConn())
		}
	}, nil
}
