package fsck

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"sekali/internal/cli/render"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/wal"
)

// Levels of a finding. Damage is a broken rule; a note is worth knowing and no damage, like a tail that the next start
// will cut after an unclean stop.
const (
	levelDamage = "damage"
	levelNote   = "note"
)

// findingsMax is how many findings of each level are listed for one partition, or for the directory; the rest is
// counted. Notes take no room from damage.
const findingsMax = 100

// Finding is one thing check has to say.
type Finding struct {
	Level    string `json:"level"`
	Path     string `json:"path"`
	Position int64  `json:"position"` // byte in the file; -1: the file as a whole
	Offset   int64  `json:"offset"`   // record offset; -1: none
	Rule     string `json:"rule"`     // number of the invariant, or the subject where there is no number
	What     string `json:"what"`
	Help     string `json:"help,omitempty"`
}

// Rules that bear no number.
const (
	ruleFormat  = "format"
	ruleCatalog = "catalog"
	ruleEpoch   = "epoch"
	ruleFiles   = "files"
	ruleTxn     = "transactions"
)

// findings gathers findings of one partition or of the directory. One goroutine owns it.
type findings struct {
	list          []Finding
	damage, notes int // all of them, also those that are not listed
}

func (f *findings) add(x Finding) {
	n := &f.notes
	if x.Level == levelDamage {
		n = &f.damage
	}
	if *n < findingsMax {
		f.list = append(f.list, x)
	}
	*n++
}

// Partition is what check found out about one partition. Offsets that end something are exclusive.
type Partition struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	ID        string    `json:"id,omitempty"`
	Start     int64     `json:"log_start_offset"`
	Mark      int64     `json:"durable_mark"` // below it nothing may be missing
	Recovery  int64     `json:"recovery_point"`
	End       int64     `json:"end_offset"`
	Segments  int       `json:"segments"`
	Batches   int64     `json:"batches"`
	Records   int64     `json:"records"`
	Bytes     int64     `json:"bytes"`      // of the log, without index files
	TailBytes int64     `json:"tail_bytes"` // behind the end, cut by the next start
	Damage    int       `json:"damage"`
	Notes     int       `json:"notes"`
	Findings  []Finding `json:"findings,omitempty"`
	Tier      *Tier     `json:"tier,omitempty"`

	fix *repair // what --repair would do; nil: nothing

	marked bool // as a lost copy of a cluster node
	key    wal.Key
}

func (p *Partition) name() string { return p.Topic + "-" + strconv.Itoa(int(p.Partition)) }

// Report is the answer of check.
type Report struct {
	Dir        string       `json:"dir"`
	CleanStop  bool         `json:"clean_stop"`
	Damage     int          `json:"damage"`
	Notes      int          `json:"notes"`
	Batches    int64        `json:"batches"`
	Records    int64        `json:"records"`
	Bytes      int64        `json:"bytes"`
	TailBytes  int64        `json:"tail_bytes"`
	Findings   []Finding    `json:"findings,omitempty"` // of the directory's own files
	Partitions []*Partition `json:"partitions"`

	fix  *dirRepair // of the directory's own files; nil: nothing
	ring *ring
}

// sum adds up what the parts say.
func (r *Report) sum(own *findings) {
	r.Damage, r.Notes, r.Findings = own.damage, own.notes, own.list
	for _, p := range r.Partitions {
		r.Damage += p.Damage
		r.Notes += p.Notes
		r.Batches += p.Batches
		r.Records += p.Records
		r.Bytes += p.Bytes
		r.TailBytes += p.TailBytes
	}
}

// Print writes the report as a table of partitions, the findings, and one line that sums up.
func (r *Report) Print(w io.Writer) error {
	rows := make([][]string, 0, len(r.Partitions))
	for _, p := range r.Partitions {
		n := func(v int64) string { return strconv.FormatInt(v, 10) }
		rows = append(rows, []string{p.name(), n(p.Start), n(p.Mark), n(p.End), strconv.Itoa(p.Segments), n(p.Batches),
			n(p.Records), n(p.Bytes), verdict(p.Damage, p.Notes)})
	}
	head := []string{"PARTITION", "START", "MARK", "END", "SEGMENTS", "BATCHES", "RECORDS", "BYTES", "FOUND"}
	if err := render.Table(w, head, rows); err != nil {
		return err
	}
	list(w, "", r.Findings, r.Damage+r.Notes)
	for _, p := range r.Partitions {
		list(w, p.name(), p.Findings, p.Damage+p.Notes)
	}
	stop := "stopped in order"
	if !r.CleanStop {
		stop = "not stopped in order"
		if r.TailBytes > 0 {
			stop += ", tails of " + strconv.FormatInt(r.TailBytes, 10) + " bytes will be cut at the next start"
		}
	}
	_, err := fmt.Fprintf(w, "\n%s: %s; %d partitions, %d batches, %d records, %d bytes; %s\n", r.Dir,
		verdict(r.Damage, r.Notes), len(r.Partitions), r.Batches, r.Records, r.Bytes, stop+r.tierSummary())
	return err
}

// verdict puts two counts into words.
func verdict(damage, notes int) string {
	var words []string
	if damage > 0 {
		words = append(words, strconv.Itoa(damage)+" damage")
	}
	if notes == 1 {
		words = append(words, "1 note")
	} else if notes > 1 {
		words = append(words, strconv.Itoa(notes)+" notes")
	}
	if damage == 0 {
		words = append([]string{"clean"}, words...)
	}
	return strings.Join(words, ", ")
}

// list writes findings; all is how many there were.
func list(w io.Writer, partition string, found []Finding, all int) {
	for _, f := range found {
		fmt.Fprintf(w, "\n%s: ", f.Level)
		if partition != "" {
			fmt.Fprintf(w, "%s: ", partition)
		}
		fmt.Fprintf(w, "%s%s: %s (%s)\n", f.Path, place(f.Position, f.Offset), f.What, f.Rule)
		if f.Help != "" {
			fmt.Fprintf(w, "  help: %s\n", f.Help)
		}
	}
	if partition != "" && all > len(found) {
		fmt.Fprintf(w, "\n%s: %d more are not listed\n", partition, all-len(found))
	}
}

// place names a position and an offset where they are known.
func place(position, offset int64) string {
	s := ""
	if position >= 0 {
		s += ", position " + strconv.FormatInt(position, 10)
	}
	if offset >= 0 {
		s += ", offset " + strconv.FormatInt(offset, 10)
	}
	return s
}

// clip keeps what is shown of a damaged text short.
func clip(s string) string { return checkpoint.Clip(s) }
