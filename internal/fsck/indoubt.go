package fsck

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/engine"
	"sekali/internal/vfs"
	"sekali/segment"
)

// A record of __transaction_state that a repair gives up may have marked a transaction as prepared. The repair appends
// records that keep such transactions from timing out, and lists them.

// lastRecords is the newest whole record of each transactional id of a journal, across any damage.
type lastRecords struct {
	byID    map[string]lastRecord
	read    int64 // whole records so far
	snapped int64 // those of them that the snapshot covers
}

type lastRecord struct {
	coord.Logged
	offset int64
	number int64 // among the whole records, from 1; 0: only the snapshot has it
}

func (r *lastRecords) add(l coord.Logged, offset, number int64) {
	if old, ok := r.byID[l.TxnID]; !ok || old.offset <= offset {
		r.byID[l.TxnID] = lastRecord{l, offset, number}
	}
}

// remember takes the next whole record of the journal.
func (j *journalCheck) remember(l coord.Logged, offset int64) {
	j.last.read++
	if offset < j.asOf {
		j.last.snapped++
	}

	j.last.add(l, offset, j.last.read)
	if j.last.byID[l.TxnID].Deleted {
		delete(j.last.byID, l.TxnID)
	}
}

// lostBehind is how many records may have followed r that neither the log nor the snapshot knows.
func (j *journalCheck) lostBehind(r lastRecord) int64 {
	p := j.p
	from, whole := r.offset+1, j.last.read-r.number
	if from <= j.asOf {
		from, whole = j.asOf, j.last.read-j.last.snapped
	}

	end := max(p.next, p.fix.oldEnd)
	lost := max(end-from-whole, 0)
	atEnd := (p.tail && lost > 0) || p.fix.cuts() ||
		slices.ContainsFunc(p.fix.breaches, func(b breach) bool { return b.next == end })
	if atEnd && !p.k.clean { // nothing says how far above the durable mark the log went
		lost += 2
	}
	return lost
}

// losesTxnRecords reports whether the partition's repair gives up records of __transaction_state.
func (p *partCheck) losesTxnRecords() bool {
	r := p.fix
	if p.out.Topic != engine.TxnTopic || r == nil {
		return false
	}

	return r.newStart >= 0 || (r.cuts() && r.oldEnd > r.to) ||
		slices.ContainsFunc(r.breaches, func(b breach) bool { return !b.kept })
}

// keepInDoubt plans the records that keep a transaction from timing out, if a lost record of __transaction_state may
// have marked it as prepared. It runs when all partitions were read.
func (k *checker) keepInDoubt(parts []*partCheck) {
	first := slices.IndexFunc(parts, (*partCheck).losesTxnRecords)
	if first < 0 || k.node || !k.prepares() {
		return
	}

	if len(k.only) > 0 {
		for _, p := range parts {
			if p.losesTxnRecords() {
				p.fix, p.out.fix = nil, nil
			}
		}
		k.note("", ruleTxn, "PREPARED TRANSACTIONS: "+engine.TxnTopic+" is repaired only together with all partitions, "+
			"which show what is open", k.repairCommand())
		return
	}

	open := map[int64][]coord.OpenTxn{}
	newest := int64(0)
	for _, p := range parts {
		newest = max(newest, p.newest)
		for _, o := range p.txns.open {
			open[o.PID] = append(open[o.PID], o)
		}
	}

	for _, p := range parts {
		if p.out.Topic == engine.TxnTopic {
			p.journal.claimOpen(open)
		}
	}

	// What is still open has no transactional id left in any journal, so it is kept under one that is made up.
	p := parts[first]
	for _, pid := range slices.Sorted(maps.Keys(open)) {
		if l, ok := coord.Orphan(p.orphanID(pid), latestEpoch(open[pid]), cmp.Or(p.newest, newest)); ok {
			p.keep(l)
		}
	}
}

// claimOpen takes the transactions of the journal's ids out of open, and keeps those that are in doubt.
func (j *journalCheck) claimOpen(open map[int64][]coord.OpenTxn) {
	var kept []coord.Logged
	loses := j.p.losesTxnRecords()
	for _, id := range slices.Sorted(maps.Keys(j.last.byID)) {
		r := j.last.byID[id]
		own := open[r.NextPID]
		if own == nil {
			own = open[r.PID]
		}
		for _, pid := range [...]int64{r.PrevPID, r.PID, r.NextPID} {
			delete(open, pid)
		}

		if !loses {
			continue
		}

		claim, _, _ := r.TwoPhase()
		leavesLog := r.number == 0 || (j.p.fix.cuts() && r.offset >= j.p.fix.to)
		writeAgain := leavesLog && claim != 0 && own != nil
		if l, doubted := r.InDoubt(j.lostBehind(r), latestEpoch(own)); doubted || writeAgain {
			kept = append(kept, l)
		}
	}

	for _, l := range kept { // only now, since it changes the plan by which the ids are judged
		j.p.keep(l)
	}
}

// latestEpoch leaves out what a producer's earlier transactions have left open.
func latestEpoch(open []coord.OpenTxn) []coord.OpenTxn {
	var epoch int16
	for _, o := range open {
		epoch = max(epoch, o.Epoch)
	}
	return slices.DeleteFunc(open, func(o coord.OpenTxn) bool { return o.Epoch < epoch })
}

// orphanID is a transactional id for a producer whose own is lost, and belongs to this partition.
func (p *partCheck) orphanID(pid int64) string {
	for n := 0; ; n++ {
		id := fmt.Sprintf("lost-producer-%d-%d", pid, n)
		if p.peers <= p.out.Partition || coord.Partition(id, p.peers) == p.out.Partition {
			return id
		}
	}
}

// keep plans to append a record. Whatever a crash has left behind the last batch has to go first.
func (p *partCheck) keep(l coord.Logged) {
	p.fix.kept = append(p.fix.kept, l)
	if p.tail {
		p.fix.cut(p.tailAt.seg, p.tailAt.pos, p.next)
	} else if len(p.segs) > 0 && !p.k.clean {
		if last := p.lastRead(len(p.segs)); !p.fix.rewritten(p.segs[last].base) {
			p.fix.cut(last, p.segs[last].end, p.next)
		}
	}

	if !l.Prepared.Token.IsZero() {
		what, help := describeDoubt(&l)
		p.k.note("", ruleTxn, "PREPARED TRANSACTIONS: the repair keeps "+what, help)
	}
}

func partitionsOf(l *coord.Logged) string {
	var names []string
	for _, tp := range l.TPs {
		names = append(names, fmt.Sprint(tp.Topic, "-", tp.Partition))
	}
	return strings.Join(names, ", ")
}

// describeDecision warns of a decision whose markers some partitions may have already. l may be nil.
func describeDecision(l *coord.Logged) string {
	if l == nil {
		return ""
	}

	outcome, token := "abort", ""
	if l.State == coord.PrepareCommit {
		outcome = "commit"
	}
	if _, last, _ := l.TwoPhase(); !last.IsZero() {
		token = ", and its last decided token is " + last.String()
	}
	return fmt.Sprintf("WARNING: the id's last whole record is a decision to %s in %s%s; if the open records belong to "+
		"that transaction, %[1]s it, or it ends differently in different partitions; ", outcome, partitionsOf(l), token)
}

func describeDoubt(l *coord.Logged) (what, help string) {
	what = fmt.Sprintf("the transaction of %q in %s prepared, with the token %s", l.TxnID, partitionsOf(l),
		l.Prepared.Token)
	if l.NeedsOperator() {
		return what, describeDecision(l.Decided()) + "its program may have stored another token: before that starts, " +
			"compare the transaction's records with the database, and decide with sekali txn terminate"
	}
	return what, "restart its program, which decides by the token in its database"
}

func (r *repair) describeKept(w io.Writer) {
	for _, l := range r.kept {
		if l.Prepared.Token.IsZero() {
			fmt.Fprintf(w, "  write again that %s\n", l)
			continue
		}
		what, help := describeDoubt(&l)
		fmt.Fprintf(w, "  IN DOUBT: keep %s;\n    %s\n", what, help)
	}
}

// appendKept writes the records as a new last segment. The durable mark already covers them, so the journal does not
// open if the repair is interrupted before.
func (r *repair) appendKept(fs vfs.FS) error {
	if len(r.kept) == 0 {
		return nil
	}

	var b batch.Builder
	for _, l := range r.kept {
		b.BaseTime = max(b.BaseTime, l.UpdatedMs)
	}
	for i, l := range r.kept {
		record := l.Record()
		b.Add(batch.Record{OffsetDelta: int32(i), Key: record.Key, Value: record.Value})
	}

	v := b.Done(0, -1, -1, -1)
	v.Stamp(r.end(), max(r.told.above(r.end(), r.epochs), r.lastFillEpoch()))
	_, err := r.put(fs, r.end(), func(to *segment.Segment) error {
		_, err := to.Append(v)
		return err
	})
	return err
}

// lastFillEpoch is the highest leader epoch of what takes the place of the breaches.
func (r *repair) lastFillEpoch() int32 {
	epoch := int32(-1)
	for _, b := range r.breaches {
		epoch = max(epoch, b.epoch)
	}
	return epoch
}
