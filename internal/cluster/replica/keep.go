package replica

import (
	"math"

	"sekali/internal/storage/kept"
	"sekali/internal/storage/store"
)

// nowhere is the offset of a divergence that is not known.
const nowhere = math.MaxInt64

// keepOverridden sets aside what an election has overridden in a copy (R24): the batches from an offset on, or from an
// earlier one that the partition's key names. After an error the copy must stay as it is. It runs beside the manager's
// goroutine, while the copy takes no batches.
func (m *Manager) keepOverridden(tp TP, place store.TP, from int64) error {
	key := m.cfg.View().Partition(tp)
	if key == nil {
		return nil
	}

	// Only a known divergence shows that a whole copy is overridden: a history of release 0.3.0 does not say where it
	// begins, and so seems to lack all older batches.
	sure := from
	if from == nowhere && key.MayHoldOverridden(m.cfg.ID) && !key.ListsOverrides() {
		from = 0 // nothing tells which batches, so all are kept
	}
	if min(from, key.OverriddenFrom()) == nowhere {
		return nil
	}

	// kept.Save reads the files, so they must have all that the copy holds.
	var r kept.Records
	c, err := m.cfg.Store.Copy(place)
	if err == nil {
		err = c.Settle()
	}

	if err == nil {
		r, err = kept.Save(kept.Order{
			FS: c.Files.FS, Dir: c.Files.Dir, From: min(from, key.OverriddenFrom()), Sure: sure,
			Lost:      func(epoch int32, last int64) bool { return last >= from || key.Overrides(epoch, last) },
			Committed: c.Files.High, Cause: "an election", MayGrow: m.cfg.Store.MayGrow,
		})
	}
	if err != nil {
		m.unkept.Store(tp, Halt{Partition: place.String(), Leader: key.Leader, Cause: err, Unkept: true})
		return err
	}
	m.unkept.Delete(tp)

	if r.Bytes > 0 {
		verb := "has"
		if r.Undecided {
			verb = "may have"
		}
		m.log.Warn("an election "+verb+" overridden records of this copy; they are kept in files",
			"partition", r.Partition, "first", r.First, "last", r.Last, "bytes", r.Bytes, "path", r.Dir)
		if m.cfg.Kept != nil {
			m.cfg.Kept()
		}
	}
	return nil
}
