package fsck

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"slices"
	"strconv"

	"sekali/index"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/segment"
)

// abortedLine is one entry of sekali.aborted: what the transaction index of the segment at base holds below offset end.
type abortedLine struct {
	base, end int64
	sum       index.TxnSum
}

// sumsState is what became of sekali.aborted.
type sumsState uint8

const (
	sumsMissing sumsState = iota // nothing was ever aborted, or the file is lost
	sumsDamaged
	sumsRead
)

// decodeAbortedLines reads sekali.aborted.
func decodeAbortedLines(b []byte) (out []abortedLine, fault *checkpoint.Fault) {
	lines, fault := checkpoint.Parse(b, 4)
	if len(b) == 0 {
		return nil, &checkpoint.Fault{Why: "it is empty"}
	}
	for _, l := range lines {
		base, err1 := strconv.ParseInt(l.Fields[0], 10, 64)
		end, err2 := strconv.ParseInt(l.Fields[1], 10, 64)
		n, err3 := strconv.ParseUint(l.Fields[2], 10, 31)
		crc, err4 := strconv.ParseUint(l.Fields[3], 16, 32)
		if errors.Join(err1, err2, err3, err4) != nil {
			return out, &checkpoint.Fault{Pos: l.Pos, Why: strconv.Quote(clip(fmt.Sprint(l.Fields))) +
				" are no four numbers"}
		}
		out = append(out, abortedLine{base, end, index.TxnSum{Entries: int(n), CRC: uint32(crc)}})
	}
	return out, fault
}

// checkAborted holds the transaction indexes against their checksums, as far as the next start goes by them.
func (p *partCheck) checkAborted() error {
	b, err := vfs.ReadFile(p.k.fs, path.Join(p.dir, plog.AbortedFile))
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	list, fault := decodeAbortedLines(b)
	if fault != nil {
		p.damage(plog.AbortedFile, fault.Pos, -1, ruleFormat, fault.Why,
			"the next start makes it anew, and the transaction indexes from the log")
		p.sums = sumsDamaged
		return nil
	}
	p.sums = sumsRead
	for _, a := range list {
		name := segment.Name(a.base, segment.TxnSuffix)
		b, err := vfs.ReadFile(p.k.fs, path.Join(p.dir, name))
		gone := errors.Is(err, iofs.ErrNotExist)
		if err != nil && !gone {
			return err
		}
		if a.end > p.recovery || index.SumTxnIndex(index.TxnsBelow(b, a.end)) == a.sum {
			continue
		}
		if p.unvouched = append(p.unvouched, a); !gone {
			p.damage(name, 0, a.base, "I14", fmt.Sprintf("it does not hold the %d aborted transactions that %s vouches for",
				a.sum.Entries, plog.AbortedFile), "the next start makes it anew; or: "+p.k.repairCommand())
			p.plan().reindex(a.base, true)
		}
	}
	return nil
}

// indexed reports whether nothing shows the transaction indexes to lack something from an offset on. Only if their
// checksums were read, too, is it certain that a transaction which ended, and which they do not name, was committed.
func (p *partCheck) indexed(from int64) (bool, error) {
	if slices.ContainsFunc(p.unvouched, func(a abortedLine) bool { return a.end > from }) {
		return false, nil
	}
	for i, s := range p.segs {
		if i+1 < len(p.segs) && p.segs[i+1].base <= from {
			continue
		}
		if there, err := vfs.Exists(p.k.fs, path.Join(p.dir, segment.Name(s.base, segment.TxnSuffix+s.suffix))); !there {
			return false, err
		}
	}
	return true, nil
}

// reindexUnvouched has the repair remove the transaction indexes that may lack something. It removes the checksums, and
// gives a segment that it writes anew an index in any case: nothing would tell the next start.
func (p *partCheck) reindexUnvouched() error {
	for _, s := range p.segs {
		there, err := vfs.Exists(p.k.fs, path.Join(p.dir, segment.Name(s.base, segment.TxnSuffix+s.suffix)))
		if err != nil {
			return err
		}
		wrong := slices.ContainsFunc(p.unvouched, func(a abortedLine) bool { return a.base == s.base })
		// Behind a breach the entries were not held against the log.
		unchecked := p.sums == sumsMissing && len(p.txns.markers.list) > 0
		if wrong || p.sums == sumsDamaged || (!there || unchecked) && p.fix.rewritten(s.base) {
			p.fix.reindex(s.base, true)
		}
	}
	return nil
}
