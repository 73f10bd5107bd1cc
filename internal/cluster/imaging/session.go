package imaging

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/replica"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
)

// marksEntry ends the files of one partition in a leader's stream, which is a tar archive. It holds store.Marks.
const marksEntry = "marks.json"

var errEnded = errors.New("the backup has ended")

// session is a leader's part in one attempt at a backup. Its goroutine owns what is below the channels.
type session struct {
	s        *Service
	to       int32
	id       int64
	requests chan peer.BackupRequest
	ended    chan struct{}

	logs  []*led
	holds []*coord.Hold

	journals journalHold
	trims    trimHold
}

// led is a partition that the node leads.
type led struct {
	*replica.Leader
	tp       cluster.TP
	name     store.TP
	internal bool
	image    *plog.Image
}

func (n *session) run() {
	defer n.giveUp()
	for {
		var req peer.BackupRequest
		select {
		case req = <-n.requests:
		case <-n.ended:
			return
		}

		resp := peer.BackupResponse{Session: n.id}
		err := n.step(req, &resp)
		if err != nil {
			resp.Failure = err.Error()
		}
		n.s.respond(n.to, resp)
		if err != nil || req.Step == peer.BackupRead { // stream has taken the further requests itself
			return
		}
	}
}

func (n *session) step(req peer.BackupRequest, resp *peer.BackupResponse) error {
	switch req.Step {
	case peer.BackupBegin:
		return n.begin(req.Partitions)
	case peer.BackupHold:
		return n.hold()
	case peer.BackupOffsets, peer.BackupRecords:
		return n.takeImages(func(l *led) bool { return l.internal == (req.Step == peer.BackupOffsets) })
	case peer.BackupRelease:
		return n.release(req, resp)
	case peer.BackupRead:
		return n.stream()
	}
	return fmt.Errorf("step %d of a backup is not known; upgrade that node", req.Step)
}

func (n *session) giveUp() {
	n.journals.end()
	n.trims.end()
	for _, h := range n.holds {
		h.Release(func(error) {})
	}
	for _, l := range n.logs {
		if l.image != nil {
			l.image.Release()
		}
	}
}

// begin does all that may take long, or fail, before any decision is held back. The images that it takes only end
// compaction.
func (n *session) begin(targets []peer.Target) error {
	v := n.s.c.View()
	for _, t := range targets {
		topic, leader := v.TopicByID(t.TP.Topic), n.s.c.Replicas.Leader(t.TP)
		if topic == nil {
			return errors.New("its topics have changed")
		}
		l := &led{Leader: leader, tp: t.TP, internal: topic.Internal,
			name: store.TP{Topic: topic.Name, Partition: t.TP.Partition}}
		if leader == nil || leader.Epoch != t.Epoch {
			return fmt.Errorf("%s: %w", l.name, plog.ErrNotLeader)
		}
		n.logs = append(n.logs, l)
	}

	if err := n.each(n.logs, "is not committed", commit); err != nil {
		return err
	}
	return n.takeImages(func(*led) bool { return true })
}

// commit waits until all that a log holds now is committed. With too few replicas for that, it waits for what earlier
// leaders may have committed, unless the log is a coordinator's.
func commit(l *led, done func(error)) {
	at := l.Log.Offsets()
	switch {
	case !l.Writable() && l.name.Topic != cluster.TxnTopic:
		at.End = l.Start
	case at.High < at.End:
		l.Log.Hasten()
	}
	l.Log.AfterCommitted(l.Epoch, at.End, &plog.Waiter{Fn: done})
}

func (n *session) shards() []*led {
	return slices.DeleteFunc(slices.Clone(n.logs), func(l *led) bool { return l.name.Topic != cluster.TxnTopic })
}

// hold ends when no shard has a decision whose completion is not committed: a restore would repeat its markers, and
// they would end the producer's next transaction.
func (n *session) hold() error {
	n.holdTrims()
	if err := n.holdJournals(); err != nil {
		return err
	}

	err := n.each(n.shards(), "has markers under way", func(l *led, done func(error)) {
		n.holds = append(n.holds, n.s.c.Txns.Hold(int(l.name.Partition), l.Epoch, holdMax, done))
	})
	if err != nil {
		return err
	}

	return n.each(n.shards(), "is not committed", commit)
}

func (n *session) takeImages(of func(*led) bool) error {
	for _, l := range n.logs {
		if !of(l) {
			continue
		}
		image, err := l.Log.Image()
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}

		if l.image != nil {
			l.image.Release()
		}
		l.image = image
	}
	return nil
}

// release ends the holds, and fails unless all have lasted until now. It then settles the size of the images.
func (n *session) release(req peer.BackupRequest, resp *peer.BackupResponse) error {
	if err := cmp.Or(n.journals.release(), n.trims.release()); err != nil {
		return err
	}
	if len(n.holds) != len(n.shards()) {
		return coord.ErrHoldEnded
	}

	err := n.each(n.shards(), "does not respond", func(_ *led, done func(error)) {
		n.holds[0].Release(done)
		n.holds = n.holds[1:]
	})
	if err != nil {
		return err
	}

	n.shorten(req.Partitions, req.OmitWindows)
	for _, l := range n.logs {
		resp.Size += l.image.Size() + l.Log.IDState().RunBytes
	}
	features, err := n.s.c.Store.Features()
	resp.Features = strings.Join(features, " ")
	return err
}

// each begins something for all logs, and waits for the outcomes. what describes a log that is late.
func (n *session) each(logs []*led, what string, begin func(*led, func(error))) error {
	outcomes := make([]chan error, len(logs))
	for i, l := range logs {
		outcomes[i] = make(chan error, 1)
		begin(l, func(err error) { outcomes[i] <- err })
	}

	late, timer := n.s.after(commitWait)
	defer timer.Stop()
	for i, l := range logs {
		select {
		case err := <-outcomes[i]:
			if err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
		case <-late:
			return fmt.Errorf("%s %s after %v", l.name, what, commitWait)
		case <-n.ended:
			return errEnded
		}
	}
	return nil
}

// stream sends the images in the order of the first request. The response behind the last piece has no data.
func (n *session) stream() error {
	pieces := bufio.NewWriterSize(&pieceWriter{n: n, asked: true}, pieceBytes)
	archive, buffer := tar.NewWriter(pieces), make([]byte, pieceBytes)
	put := func(name string, size int64, content io.Reader) error {
		if err := archive.WriteHeader(&tar.Header{Name: name, Size: size}); err != nil {
			return err
		}
		_, err := io.CopyBuffer(archive, content, buffer)
		return err
	}

	for _, l := range n.logs {
		if err := l.send(put); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return pieces.Flush()
}

func (l *led) send(put plog.PutFile) error {
	defer l.image.Release()
	if plog.Tiered(l.Log).Mark().LostSeq > 0 { // the copy would pass for whole without its old records
		return tierformat.ErrKeyLost
	}

	recovery, err := l.image.Files(put)
	if err != nil {
		return err
	}

	marks, err := json.Marshal(store.Marks{
		Start: l.image.Start, End: l.image.End, Recovery: recovery, FirstDirty: l.image.FirstDirty,
	})
	if err != nil {
		return err
	}
	return put(marksEntry, int64(len(marks)), bytes.NewReader(marks))
}

// pieceWriter sends one piece for each request.
type pieceWriter struct {
	n     *session
	asked bool // a request is open
}

func (w *pieceWriter) Write(b []byte) (written int, err error) {
	for piece := range slices.Chunk(b, pieceBytes) {
		if !w.asked {
			select {
			case <-w.n.requests:
			case <-w.n.ended:
				return written, errEnded
			}
		}
		w.n.s.respond(w.n.to, peer.BackupResponse{Session: w.n.id, Data: bytes.Clone(piece)})
		w.asked = false
		written += len(piece)
	}
	return written, nil
}
