package fsck

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// mayDrop reports whether records may have been dropped by their message ids from a topic's batches. Of a topic that
// was taken from its directories that is not known: it may have been exported, or have lost its metadata.
func (k *checker) mayDrop(t store.TopicInfo) bool { return t.HadIDs || k.gaps || !k.ours }

// listIDFile reports whether a name is that of an id file, and notes it.
func (p *partCheck) listIDFile(name string) bool {
	if number, isRun := idmap.ParseRunName(name); isRun {
		p.idRuns = append(p.idRuns, number)
		return true
	}

	at, ok := idmap.ParseName(strings.TrimSuffix(name, ".tmp"))
	switch {
	case !ok:
	case strings.HasSuffix(name, ".tmp"):
		p.note(name, ruleFiles, "an unfinished file", "")
	default:
		p.idFiles = append(p.idFiles, at)
	}
	return ok || strings.HasPrefix(name, idmap.StaleFile)
}

// checkIDFiles holds the id files against each other and the log, once that was read.
func (p *partCheck) checkIDFiles() {
	flawed := func(at int64, what string) { p.flawedIDs(idmap.Name(at), what) }

	var newest idmap.File
	sums := map[int64]uint32{} // of the sound ones
	for _, at := range slices.Sorted(slices.Values(p.idFiles)) {
		b, err := vfs.ReadFile(p.k.fs, path.Join(p.dir, idmap.Name(at)))
		if err != nil {
			flawed(at, err.Error())
			continue
		}

		switch f, err := idmap.Decode(b); {
		case err != nil:
			flawed(at, idFileFlaw(err))
		case p.id != (store.TopicID{}) && f.TopicID != p.id:
			flawed(at, fmt.Sprintf("it is of topic id %s, the metadata has %s", store.TopicID(f.TopicID), p.id))
		case f.Newest && f.End != at:
			flawed(at, fmt.Sprintf("it holds the ids as of offset %d, which its name does not say", f.End))
		default:
			sums[at] = idmap.Sum(b)
			if f.Newest {
				newest = *f
			}
		}
	}

	if newest.End > max(p.next, p.start) && !p.damageAt() {
		flawed(newest.End, fmt.Sprintf("it holds the ids as of offset %d, but the log ends at %d", newest.End, p.next))
	}
	for _, ref := range newest.Full {
		sum, sound := sums[ref.Offset]
		other := sound && sum != ref.Sum
		if other || !slices.Contains(p.idFiles, ref.Offset) {
			flawed(ref.Offset, "it is missing, or not the file that "+idmap.Name(newest.End)+" lists")
		}
	}
	p.checkIDRuns(&newest)
}

// flawedIDs reports damage in an id file or a run, and plans to remove them all.
func (p *partCheck) flawedIDs(name, what string) {
	p.damage(name, 0, -1, ruleFormat, what, "no record is lost: the daemon rebuilds the message ids from the log")
	p.plan().badIDs = true
}

func idFileFlaw(err error) string { return strings.TrimPrefix(err.Error(), "idmap: ") }

// staleIDFiles are the id files that a repair removes: all, or none. With the id of a record that was given up, the
// record would be dropped when it is sent again. The runs come last: without the file that lists them they are unused.
func (r *repair) staleIDFiles() (names []string) {
	if !r.badIDs && !r.changesRecords() {
		return nil
	}

	for _, at := range r.idFiles {
		names = append(names, idmap.Name(at))
	}
	for _, number := range r.idRuns {
		names = append(names, idmap.RunName(number))
	}
	return names
}

func (r *repair) describeIDFiles(w io.Writer) {
	for _, name := range r.staleIDFiles() {
		fmt.Fprintf(w, "  remove %s, to be rebuilt from the log\n", r.path(name))
	}
}

// removeIDFiles must be durable before any record is given up.
func (r *repair) removeIDFiles(fs vfs.FS) (err error) {
	if len(r.staleIDFiles()) == 0 {
		return nil
	}

	for _, name := range r.staleIDFiles() {
		err = errors.Join(err, vfs.IgnoreMissing(fs.Remove(r.path(name))))
	}
	return errors.Join(err, fs.SyncDir(r.dir))
}

// idFile shows an id file: its header, the full files or runs that it lists, its marks, and its groups of ids.
func (d *dumper) idFile(b []byte) error {
	f, err := idmap.Decode(b)
	if err != nil {
		return d.damage(0, idFileFlaw(err))
	}

	err = d.line(field{"topic_id", store.TopicID(f.TopicID).String()}, field{"header", f.Header},
		field{"newest", f.Newest}, field{"end_offset", f.End}, field{"leader_epoch", f.Epoch},
		field{"oldest_offset", f.Oldest})
	for i := 0; err == nil && i < len(f.Full); i++ {
		err = d.line(field{"file", idmap.Name(f.Full[i].Offset)}, field{"checksum", fmt.Sprintf("%08x", f.Full[i].Sum)})
	}
	for i := 0; err == nil && i < len(f.Listed); i++ {
		err = d.listedRun(f.Listed[i])
	}
	for i := 0; err == nil && i < len(f.Marks); i++ {
		err = d.idMark(f.Marks[i])
	}
	for i := 0; err == nil && i < len(f.Runs); i++ {
		r := f.Runs[i]
		err = d.ids(r.Entries, field{"settled_timestamp", r.Ms()}, field{"guessed", r.Guessed})
	}
	for i := 0; err == nil && i < len(f.Txns); i++ {
		x := f.Txns[i]
		err = d.ids(x.Entries, field{"pending_producer_id", x.PID}, field{"producer_epoch", x.Epoch})
	}
	return err
}

// ids shows a group of ids, and each of them if records are wanted.
func (d *dumper) ids(entries []idmap.Entry, group ...field) error {
	err := d.line(append(group, field{"ids", len(entries)})...)
	for i := 0; err == nil && d.records && i < len(entries); i++ {
		err = d.id(entries[i])
	}
	return err
}

func (d *dumper) id(e idmap.Entry) error {
	return d.line(field{"offset", e.Offset}, field{"digest", fmt.Sprintf("%016x%016x", e.Digest[0], e.Digest[1])},
		field{"content", fmt.Sprintf("%016x", e.Content)})
}
