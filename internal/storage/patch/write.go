package patch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/segment"
)

const (
	ownMax   = 128 << 20 // the largest batch that is restored from its own bytes
	rollFrom = 1 << 30   // a file that is being extended is followed by a new one from this size on
)

// ErrFlush wraps the failure to flush a patched file. The pages of an open log cannot be trusted after it (I15).
var ErrFlush = errors.New("patch: flush")

// remains runs fn with a scanner of the file of a gap; with nil if there is no file yet.
func (c *Files) remains(g *Gap, fn func(*scanner)) error {
	if g.fresh {
		fn(nil)
		return nil
	}

	s, err := c.scan(g.base, g.Next, g.to)
	if err != nil {
		return err
	}
	fn(s)
	return s.close()
}

// Fit returns those batches of another copy that are proven to be the first ones of a gap (R19), and the offset behind
// the last that it has looked at. forked says that the copies may differ in what they have committed.
func (c *Files) Fit(g *Gap, p Piece, forked bool) (data []byte, seen int64, err error) {
	at := *g
	err = c.remains(g, func(s *scanner) {
		for rest := p.Data; len(rest) > 0 && !at.Closed(); {
			v, more, err := batch.Next(rest)
			if err == nil {
				_, err = v.Validate(batch.Limits{})
			}
			if err != nil {
				return
			}

			rest, seen = more, v.LastOffset()+1
			if c.inPlace(&at, v) && (s.recognizes(&at, v) || c.sameHistory(&at, v, &p, forked)) {
				data = append(data, v...)
				at.pass(v)
			} else if !at.sparse { // otherwise this copy's compaction may have removed it
				return
			}
		}
	})
	return data, seen, err
}

// Sparse reports whether another copy may have batches in the gap that this one had not.
func (g *Gap) Sparse() bool { return g.sparse }

// inPlace reports whether offsets, leader epoch and size allow a batch to be the first of a gap.
func (c *Files) inPlace(g *Gap, v batch.View) bool {
	base, next := v.BaseOffset(), v.LastOffset()+1
	end := g.pos + int64(len(v))
	epoch := v.LeaderEpoch()

	// The first three cases reject a batch by its base offset, its last offset and its epoch. The others compare sizes:
	// the file may grow at its tail, and elsewhere the batch must leave room for the offsets that are still missing.
	switch want := c.epochAt(base); {
	case base < g.First && (!g.fresh || g.First != c.Start), base > g.First && !g.sparse:
		return false
	case next <= g.First, next > g.Next && !g.last:
		return false
	case epoch < g.before, g.after >= 0 && epoch > g.after, want >= 0 && epoch != want:
		return false
	case g.tail:
		return true
	case next < g.Next:
		return end < g.to || (end == g.to && g.sparse)
	}
	return end == g.to || (end < g.to && c.EpochAt == nil)
}

// recognizes reports whether the damaged bytes are what is left of v. s may be nil.
func (s *scanner) recognizes(g *Gap, v batch.View) bool {
	if s == nil {
		return false
	}

	own := s.f.bytes(g.pos, int64(len(v)))
	if g.epochs { // the epoch is what is in question
		own.Stamp(own.BaseOffset(), v.LeaderEpoch())
	}
	if bytes.Equal(own[:posCovered], v[:posCovered]) {
		return true
	}
	return own.LeaderEpoch() == v.LeaderEpoch() && bytes.Equal(own[posCovered:], v[posCovered:])
}

// sameHistory reports whether this copy must have had v. One leader writes one batch at an offset, and every copy has
// the committed ones; but each compacts for itself.
func (c *Files) sameHistory(g *Gap, v batch.View, p *Piece, forked bool) bool {
	if g.sparse || g.Doubt || v.BaseOffset() < p.Dense || v.GivenUp() {
		return false
	}
	if g.Recent {
		return c.bridges(g, v, p.Borders)
	}

	epoch := v.LeaderEpoch()
	sameLeader := epoch >= 0 && (epoch == g.after || epoch == c.epochAt(v.BaseOffset()))
	committed := !forked && v.LastOffset() < min(p.High, c.High)
	return sameLeader || committed
}

// pass takes a batch off the front of a gap.
func (g *Gap) pass(v batch.View) {
	g.First = v.LastOffset() + 1
	g.before = v.LeaderEpoch()
	g.fresh = false
	g.pos += int64(len(v))
	if g.pos == g.to && !g.tail {
		g.First = g.Next
	}
}

// Own returns the first batch of a gap if it follows from its own bytes, or nil: they are damaged only outside the
// checksum, or are a transaction marker with one wrong bit. No epoch lies above latest.
func (c *Files) Own(g *Gap, latest int32) (data []byte, err error) {
	err = c.remains(g, func(s *scanner) {
		if s == nil {
			return
		}

		// The length field may be what is damaged, so the size of the whole gap is tried too.
		for _, n := range []int64{lengthOf(s.f.bytes(g.pos, batch.HeaderLen)), g.to - g.pos} {
			if n < batch.HeaderLen || n > min(g.to-g.pos, ownMax) {
				continue
			}

			// Rebuild the fields that the checksum does not cover. The checksum then says whether the rest is sound.
			v := s.f.bytes(g.pos, n)
			base := g.First
			if g.sparse {
				base = v.BaseOffset()
			}
			v.Stamp(base, c.likelyEpoch(g, v, latest))
			binary.BigEndian.PutUint32(v[posLength:], uint32(n-posEpoch))
			v[posMagic] = 2

			if m, ok := batch.MendMarker(v); ok && !valid(v) {
				v = m
			}
			if valid(v) && c.inPlace(g, v) {
				data = v
				return
			}
		}
	})
	return data, err
}

func valid(v batch.View) bool {
	_, err := v.Validate(batch.Limits{})
	return err == nil
}

// likelyEpoch is the leader epoch of the first batch of a gap, whose damaged header is h.
func (c *Files) likelyEpoch(g *Gap, h batch.View, latest int32) int32 {
	if want := c.epochAt(g.First); want >= 0 {
		return want
	}

	if g.after >= 0 {
		latest = g.after
	}
	if epoch := h.LeaderEpoch(); epoch >= max(g.before, 0) && epoch <= latest {
		return epoch
	}
	return max(g.before, g.after, 0)
}

// Write puts batches from Fit or Own at the front of a gap, durably, and takes them off it.
func (c *Files) Write(g *Gap, data []byte) error {
	if g.epochs && c.EpochAt == nil {
		if err := c.remove(path.Join(c.Dir, plog.EpochFile)); err != nil {
			return err
		}
	}

	flags := os.O_RDWR
	rolls := g.tail && g.pos >= max(g.to, rollFrom)
	g.fresh = g.fresh || rolls
	if g.fresh {
		g.base = batch.View(data).BaseOffset()
		g.pos, g.to = 0, 0
		flags |= os.O_CREATE | os.O_EXCL
	}

	f, err := c.FS.OpenFile(c.Path(g), flags, 0o644)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(data, g.pos); err == nil {
		if err = f.Datasync(); err != nil {
			err = fmt.Errorf("%w: %w", ErrFlush, err)
		}
	}
	if err = errors.Join(err, f.Close()); err == nil && g.fresh {
		err = c.FS.SyncDir(c.Dir)
	}

	// The gap shrinks only once the batches are durable.
	for len(data) > 0 && err == nil {
		var v batch.View
		v, data, err = batch.Next(data)
		if err == nil {
			g.pass(v)
		}
	}
	return err
}

// Extend stores the batches that follow a Short gap as a new last segment, atomically. It comes before the gap is
// filled, so that no crash leaves a log that opens without them.
func (c *Files) Extend(g *Gap, data []byte) error {
	err := c.remove(c.path(g.Next, segment.IndexSuffix), c.path(g.Next, segment.TimeSuffix),
		c.path(g.Next, segment.TxnSuffix), path.Join(c.Dir, plog.EpochFile))
	if err == nil {
		err = vfs.WriteFileAtomic(c.FS, c.Dir, segment.Name(g.Next, segment.LogSuffix), data)
	}
	if err == nil {
		g.Short, g.last = false, false
	}
	return err
}

func (c *Files) remove(names ...string) error {
	for _, name := range names {
		if err := vfs.IgnoreMissing(c.FS.Remove(name)); err != nil {
			return err
		}
	}
	return c.FS.SyncDir(c.Dir)
}

// Assess returns the leader epoch for a batch that takes the place of a gap, and whether the gap may hold the marker of
// a transaction that began before it. Without that marker its records would share the outcome of the producer's next.
func (c *Files) Assess(g *Gap, latest int32) (epoch int32, marker bool, err error) {
	epoch, marker = max(g.before, 0), true
	// The gap may hold a marker if one of its batches has a marker's size, or if their sizes cannot be told.
	err = c.remains(g, func(s *scanner) {
		if s != nil {
			epoch = c.likelyEpoch(g, s.f.bytes(g.pos, batch.HeaderLen), latest)
			marker = false
			framed := s.framed(g, func(size int64) { marker = marker || size == batch.MarkerLen })
			marker = marker || !framed
		}
	})

	if err == nil && marker {
		marker, err = c.openTransactionAt(g.First)
	}
	return max(epoch, g.after, c.epochAt(g.Next-1)), marker, err
}

// openTransactionAt reads the log up to an offset, and reports whether a transaction is open there.
func (c *Files) openTransactionAt(offset int64) (bool, error) {
	bases, err := c.bases()
	open := map[int64]bool{}
	note := func(_ int64, v batch.View) bool {
		switch pid, _ := v.Producer(); {
		case v.BaseOffset() >= offset:
			return false
		case v.Attrs().Control():
			delete(open, pid)
		case v.Attrs().Transactional():
			open[pid] = true
		}
		return true
	}

	for i := 0; i < len(bases) && bases[i] < offset && err == nil; i++ {
		var s *scanner
		s, err = c.scanAt(bases, i)
		if err != nil {
			break
		}
		for g := new(Gap); g != nil; { // walk returns at each gap, and nil at the end
			g, err = s.walk(note)
		}
		err = errors.Join(err, s.close())
	}
	return len(open) > 0, err
}

// GiveUp puts a batch without records in the place of the offsets of a gap below next. The damaged bytes are kept in a
// file whose name ends in segment.CutSuffix. The log is closed, and Trim follows once the gap is.
func (c *Files) GiveUp(g *Gap, next int64, epoch int32) error {
	next = min(next, g.Next)
	tooFewBytes := !g.tail && g.to-g.pos < batch.HeaderLen
	if next-g.base > math.MaxInt32 || tooFewBytes {
		return fmt.Errorf("patch: %s has no room for the offsets %d to %d", c.Path(g), g.First, next-1)
	}

	if err := c.unsettle(g); err != nil {
		return err
	}
	if err := c.markIDsStale(); err != nil {
		return err
	}

	if g.after >= 0 {
		epoch = min(epoch, g.after)
	}
	return c.Write(g, batch.AppendEmpty(nil, g.First, next-1, max(epoch, g.before)))
}

// markIDsStale makes the next open forget the message ids of what was given up, so that those records can be sent
// again. Removing the id files would also lose the ages of all other ids, which could leave the table full.
func (c *Files) markIDsStale() error {
	names, err := c.FS.ReadDir(c.Dir)
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, idmap.FilePrefix) }) {
		return err
	}
	return vfs.WriteFileAtomic(c.FS, c.Dir, idmap.StaleFile, nil)
}

// Loose reports whether bytes are left of a closed gap. At the end of the log recovery cuts them.
func (g *Gap) Loose() bool { return g.Closed() && g.pos < g.to && !g.last }

// Trim removes the bytes that are left of a closed gap, which moves all behind them. The log is closed.
func (c *Files) Trim(g *Gap) error {
	if err := c.unsettle(g); err != nil {
		return err
	}
	return c.extract(g, c.Path(g), [2]int64{0, g.pos}, [2]int64{g.to, math.MaxInt64})
}

// unsettle keeps the bytes of a gap aside, and removes what would be wrong once they are replaced by fewer.
func (c *Files) unsettle(g *Gap) error {
	if g.pos < g.to && !g.kept {
		name, err := vfs.FreeName(c.FS, c.path(g.First, segment.CutSuffix))
		if err != nil {
			return err
		}
		if err := c.extract(g, name, [2]int64{g.pos, g.to}); err != nil {
			return err
		}
		g.kept = true
	}

	if h := c.holes(); len(h.Sizes) > 0 {
		h.Sizes = slices.DeleteFunc(h.Sizes, func(s plog.SegmentSize) bool { return s.Base < g.Next && s.End > g.base })
		if err := vfs.WriteFileAtomic(c.FS, c.Dir, plog.HolesFile, h.Encode()); err != nil {
			return err
		}
	}

	return c.remove(c.path(g.base, segment.IndexSuffix), c.path(g.base, segment.TimeSuffix),
		c.path(g.base, segment.TxnSuffix), path.Join(c.Dir, plog.EpochFile))
}

// extract replaces a file, atomically, by parts of the file of a gap.
func (c *Files) extract(g *Gap, name string, parts ...[2]int64) error {
	s, err := c.scan(g.base, g.Next, -1)
	if err != nil {
		return err
	}

	tmp := c.Path(g) + ".tmp"
	f, err := c.FS.OpenFile(tmp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return errors.Join(err, s.close())
	}

	var from []io.Reader
	for _, p := range parts {
		from = append(from, io.NewSectionReader(s.f, p[0], min(p[1], s.size)-p[0]))
	}
	if _, err = io.Copy(io.NewOffsetWriter(f, 0), io.MultiReader(from...)); err == nil {
		err = f.Datasync()
	}
	if err = errors.Join(err, f.Close(), s.close()); err == nil {
		err = c.FS.Rename(tmp, name)
	}
	return errors.Join(err, c.remove(tmp))
}
