package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"sekali/internal/storage/recycle"
	"sekali/internal/vfs"
)

// Whoever flushes a file that has just grown makes the file system write its journal too. A file that is longer than
// its batches and holds zeros there needs nothing but the page and the flush of the device. So a segment whose appends
// are flushed in small groups writes zeros behind its end, in the append that outgrows those before and would pay for a
// longer file anyway. The published size stays the truth: recovery and Reader take zeros up to the end of the file for
// its end, and Seal cuts them off.

// zeros is never written to.
var zeros [aheadMax]byte

// fill writes zeros ahead of the next appends if that pays. Owner, right after an append at pos.
func (s *Segment) fill(pos int64) {
	end, group := s.w.end, int64(aheadGroup)
	if s.w.flushSoon && end-pos <= aheadGroup {
		group = aheadMax
	}
	if end <= s.w.filled || !s.o.Ahead || s.w.spent || s.w.exact || s.w.noZeros || end-s.synced.Load() > group {
		return
	}
	most := int64(aheadMax)
	if s.w.flushSoon && s.synced.Load() < pos {
		most = aheadBusyMax
	}
	to := end + min(max(end, aheadMin), most)
	to = min(to-to%aheadMin, s.w.limit)
	if to <= end {
		return
	}
	err := s.writeZeros(end, to)
	if err == nil {
		s.w.filled, s.w.reserved = to, max(to, s.w.reserved)
		return
	}
	// The batch is there; it was only to be made cheaper. What was written of the zeros goes with the next append.
	s.w.torn, s.w.spent = true, true
	if !errors.Is(err, io.ErrShortWrite) && !vfs.IsNoSpace(err) {
		s.fault("append", fmt.Errorf("segment: write zeros ahead in %s: %w", Name(s.id.Base, LogSuffix), err))
	}
}

func (s *Segment) writeZeros(from, to int64) error {
	for ; from < to; from += aheadMax {
		b := zeros[:min(to-from, aheadMax)]
		if n, err := s.w.f.WriteAt(b, from); err != nil || n != len(b) {
			return cmp.Or(err, io.ErrShortWrite)
		}
	}
	return nil
}

// trim gives reserved blocks and zeros back, before the segment is sealed. The length of a sealed file is that of its
// batches, so where it changes that is made durable. Owner.
func (s *Segment) trim() error {
	if f, ok := s.w.f.(*recycle.File); ok {
		if err := f.Finish(); err != nil {
			return err
		}
	}
	if !s.w.torn && s.w.reserved <= s.w.end {
		return nil
	}
	longer := s.w.torn || s.w.filled > s.w.end
	if err := s.Unwrite(); err != nil {
		return err
	}
	if !longer {
		return nil
	}
	s.w.torn = true // a call after an error does it again
	// By a descriptor of its own: an error that a commit round is to hear of is told to each descriptor once.
	s.mu.Lock()
	defer s.mu.Unlock()
	f, err := s.o.FS.OpenFile(s.path(LogSuffix), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	err = errors.Join(f.Datasync(), f.Close())
	s.w.torn = err != nil
	return err
}

// ReleaseAhead frees the blocks and zeros behind the end of an active segment. It takes no new blocks ahead until it
// has grown by the smallest step, so only busy segments get theirs back. Owner.
func (s *Segment) ReleaseAhead() error {
	if _, recycled := s.w.f.(*recycle.File); recycled || s.w.reserved <= s.w.end {
		return nil // a recycled file keeps its length until it is sealed
	}
	if err := s.empty(); err != nil {
		return err
	}
	longer := s.w.torn || s.w.filled > s.w.end
	if err := s.Unwrite(); err != nil {
		return err
	}
	s.w.torn, s.w.unreserved = longer, s.w.end+reserveMin // torn makes trim flush the new length
	return nil
}
