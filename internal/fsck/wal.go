package fsck

import (
	"errors"
	"fmt"
	"io"

	"sekali/internal/vfs"
	"sekali/internal/wal"
	"sekali/store"
)

const ruleWAL = "wal"

// writeAhead reads the write-ahead log of a directory that was not stopped in order. From here on segment files are
// seen as the next start will have replayed them.
func (k *checker) writeAhead() error {
	var view vfs.FS
	var found wal.Replayed
	r, locate, err := openWAL(k.fs, k.dir)
	if r != nil {
		view, found, err = r.Overlay(locate)
	}
	if errors.Is(err, wal.ErrDamaged) {
		k.damage(wal.ControlFile, -1, ruleWAL, err.Error(), "put the file back, or give up the records that only the "+
			"write-ahead log holds: "+k.repairCommand())
		k.mend("remove the write-ahead log; records that only it holds are lost", store.RemoveWAL)
		return nil
	}
	if r == nil || err != nil {
		return err
	}
	k.fs = view
	for _, d := range found.Damage {
		k.note(wal.RingFile, ruleWAL, d.String(), "the next start skips it; a partition whose segment file lacks its "+
			"records is damaged")
	}
	return nil
}

func openWAL(fs vfs.FS, dir string) (*wal.Reader, wal.Locate, error) {
	r, err := store.OpenWAL(fs, dir)
	if r == nil {
		return nil, nil, err
	}
	locate, err := store.LocateWAL(fs, dir)
	if err != nil {
		return nil, nil, err
	}
	return r, locate, nil
}

// replayWAL makes the segment files what the check has seen and removes the write-ahead log, whose replay would undo
// the repair of a partition.
func replayWAL(fs vfs.FS, dir string, say io.Writer) error {
	r, locate, err := openWAL(fs, dir)
	if r == nil {
		return err
	}
	done, err := r.Replay(locate, 8)
	if err != nil {
		return err
	}
	for key, outcome := range done.Partitions {
		if _, err := locate(key); err != nil {
			fmt.Fprintf(say, "no directory takes the write-ahead log's records of partition %d of the topic with id %s\n",
				key.Partition, store.TopicID(key.Topic))
		} else if outcome.Err != nil {
			return outcome.Err
		}
	}
	return store.RemoveWAL(fs, dir)
}
