package plog

// trimmedRollMin keeps frequent trims of a small log from making a file each.
const trimmedRollMin = 1 << 20

// rollTrimmed rolls an active segment into which the log start has moved; chore is held. Only whole segments are
// deleted, so a log that is trimmed behind its writer would otherwise grow to segment.bytes. Now the segment goes with
// the first trim that passes its end.
func (l *Log) rollTrimmed() {
	// A coordinator raises the start of its journal all the time, and that has a segment size of its own. On a full
	// disk the roll would take space and free none.
	if l.o.Needed || l.o.Load.Space.Full() || l.o.Load.Full.Load() {
		return
	}

	l.mu.Lock()
	defer l.unlock()

	trimmed := l.lim.start.Load() > l.active.ID().Base
	if trimmed && l.active.Size() >= trimmedRollMin {
		l.rollIdle()
	}
}
