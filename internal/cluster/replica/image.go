package replica

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/segment"
)

const (
	seedChunk  = 128 << 10 // bytes in one message, behind which a batch may have to wait
	seedWindow = 2 << 20   // bytes of one image that may be unacknowledged; small, for batches share the link
	// seedAbove is the size from which a replica that is being added gets an image. That is written beside the commit
	// rounds, while batches would be flushed in them; but it costs several flushes of its own.
	seedAbove = 4 << 20
)

var (
	errNamesake = errors.New("a file kept from an earlier transfer differs from the image's")
	errStands   = errors.New("the receiver has stopped acknowledging the image")
)

// image is the sending end of seeding.
type image struct {
	m        *Manager
	to       int32
	request  peer.SeedRequest
	revision int64
	cancel   chan struct{}
	received atomic.Int64
	kept     atomic.Int64 // bytes of the files that the receiver had
	acked    signal

	have map[string]peer.SeedFile // its worker owns the rest
	sent int64
	end  int64 // the offset behind the image

	log          *plog.Log
	size, credit int64 // of the log at the last look; its growth that has not been set off against the throttle
	overtaken    bool  // retention has overtaken an earlier image
}

// worthAnImage reports whether a log is large, and an image of it would not be empty.
func worthAnImage(log *plog.Log) bool { return log.Offsets().High > 0 && log.Size() > seedAbove }

// onSeedRequest begins to send an image. A request that is rejected is repeated, so none waits for the view.
func (m *Manager) onSeedRequest(k *link, req peer.SeedRequest) {
	k.cancelImage(req.TP)
	p, f, _ := m.screen(k.id, req.TP, req.Epoch, req.NodeEpoch)
	if f == nil {
		k.reject(req.TP, req.Epoch, req.Session, peer.Unavailable)
		return
	}

	m.closeSession(f)
	f.catchUp.reach(p.log.Offsets().High, m.now) // the image has what lies below
	m.touch(p)

	s := &image{
		m: m, to: k.id, request: req, revision: int64(m.view.Rev()), cancel: make(chan struct{}), acked: newSignal(),
		have: map[string]peer.SeedFile{}, log: p.log, size: p.log.Size(),
	}
	m.updateAttempts(p, k.id, func(a *attempts) {
		if a.imageEnd > 0 && a.imageEnd < p.log.Offsets().Start {
			a.overtaken = true
		}
		s.overtaken = a.overtaken
	})
	for _, file := range req.Have {
		s.have[file.Name] = file
	}

	k.images[req.TP] = s
	m.running.Go(func() {
		err := s.send()
		m.call(func() { m.imageSent(k, p, s, err) })
	})
}

// imageSent takes the outcome of sending an image. Damage that it met counts even if the transfer has been canceled.
func (m *Manager) imageSent(k *link, p *partition, s *image, err error) {
	if plog.Corrupt(err) && p.log == s.log && !errors.As(err, new(*segment.DamageError)) { // which the log knows of
		p.copy.corrupt = true
		m.assign(p.tp)
	}

	if k.images[p.tp] != s {
		return
	}
	delete(k.images, p.tp)

	if err != nil {
		m.warn("cannot send an image", p, "node", k.id, "error", err)
		k.reject(p.tp, s.request.Epoch, s.request.Session, peer.Unavailable)
		m.copyFailed(p, k.id, err)
	} else {
		m.updateAttempts(p, k.id, func(a *attempts) { a.imageEnd = s.end })
	}
}

func (m *Manager) onSeedAck(k *link, a peer.SeedAck) {
	switch s := k.images[a.TP]; {
	case s == nil || s.request.Session != a.Session:
	case a.Cancel:
		k.cancelImage(a.TP)
	default:
		s.received.Store(a.Received)
		s.acked.send()
		m.noteImageAdvance(a.TP, k.id)
	}
}

// noteImageAdvance keeps compaction waiting for a follower that has received another part of its image.
func (m *Manager) noteImageAdvance(tp TP, node int32) {
	p := m.partitions[tp]
	if p == nil || p.lead == nil || p.lead.follower(node) == nil {
		return
	}

	p.lead.follower(node).catchUp.advanced = m.now
	m.touch(p)
}

func (k *link) cancelImage(tp TP) {
	if s := k.images[tp]; s != nil {
		close(s.cancel)
		delete(k.images, tp)
	}
}

// cancelImages ends the transfers of a partition, in both directions.
func (m *Manager) cancelImages(p *partition) {
	m.forgetAttempts(p, true)
	for _, k := range m.links {
		if s := k.images[p.tp]; s != nil {
			k.reject(p.tp, s.request.Epoch, s.request.Session, peer.Unavailable)
			k.cancelImage(p.tp)
		}
	}
	if p.fetch != nil {
		m.cancelFetch(p)
	}
}

func (s *image) send() error {
	img, err := s.log.Image()
	if err != nil {
		return err
	}
	defer img.Release()

	s.end = img.End
	recovery, err := img.Files(s.put)
	if err == nil {
		err = putLostKey(s.log, img.Start, s.put)
	}
	if err != nil {
		return err
	}

	req := &s.request
	s.m.cfg.Net.Send(s.to, &peer.Replication{Revision: s.revision, SeedEnds: []peer.SeedEnd{{
		TP: req.TP, Epoch: req.Epoch, Session: req.Session,
		Start: img.Start, End: img.End, Recovery: recovery, FirstDirty: img.FirstDirty,
	}}})
	return nil
}

// put sends one file, or says that the receiver has it.
func (s *image) put(name string, size int64, content io.Reader) error {
	req := &s.request
	chunk := peer.SeedChunk{TP: req.TP, Epoch: req.Epoch, Session: req.Session, Name: name, Size: size}
	if kept, ok := s.have[name]; ok && kept.Size == size {
		if err := s.compare(kept, content); err != nil {
			return err
		}
		s.kept.Add(size)
		chunk.Keep, size = true, 0
	}

	// An empty file, and one that the receiver keeps, still takes one chunk, which announces it.
	for first := true; first || chunk.Offset < size; first = false {
		buffer := newChunkBuffer()
		chunk.Data = buffer[:min(size-chunk.Offset, seedChunk)]
		if _, err := io.ReadFull(content, chunk.Data); err != nil {
			return err
		}

		n := int64(len(chunk.Data))
		if err := s.admit(n); err != nil {
			return err
		}

		s.m.cfg.Net.Send(s.to, &peer.Replication{
			Revision: s.revision, SeedChunks: []peer.SeedChunk{chunk}, Release: buffer.release,
		})
		s.m.count.seedBytesSent.Add(n)
		chunk.Offset += n
		s.sent += n
	}
	return nil
}

// compare returns errNamesake unless the content has the checksum of the file that the receiver has kept.
func (s *image) compare(kept peer.SeedFile, content io.Reader) error {
	sum := xxhash.New()
	for left := kept.Size; left > 0; left -= seedChunk {
		if _, err := io.CopyN(sum, content, min(left, seedChunk)); err != nil {
			return err
		}
		if err := s.admit(0); err != nil { // nothing is sent, but a canceled transfer ends here
			return err
		}
	}

	if int64(sum.Sum64()) != kept.Sum {
		return errNamesake
	}
	return nil
}

// admit waits until the window and the rate allow n more bytes. An image keeps all compaction of its log away, and
// deleted segments on the disk, so it ends if the receiver does not advance.
func (s *image) admit(n int64) error {
	for s.sent-s.received.Load() >= seedWindow {
		if err := s.awaitAck(); err != nil {
			return err
		}
	}

	// A charge of 0 only asks how long to wait. The bytes are charged once they may go, unless a credit pays for them.
	for clk := s.m.cfg.Clock; n > 0; {
		wait := s.m.throttle.charge(s.request.TP, s.to, true, 0, clk.Mono())
		if wait == 0 {
			s.m.throttle.charge(s.request.TP, s.to, true, n, clk.Mono())
			break
		}
		if s.spendCredit(n) || !clock.SleepUnless(clk, wait, s.cancel) {
			break
		}
	}

	select {
	case <-s.cancel:
		return errCanceled
	default:
		return nil
	}
}

func (s *image) awaitAck() error {
	late := newSignal()
	defer s.m.cfg.Clock.AfterFunc(s.m.cfg.Timers.Hold, late.send).Stop()

	select {
	case <-s.acked:
		return nil
	case <-late:
		return errStands
	case <-s.cancel:
		return errCanceled
	}
}

// spendCredit reports whether n bytes are free, because the log has grown by as much during the transfer. As with
// chargeRead, the throttle limits only how fast the backlog shrinks. Under writes above its rate, retention would
// otherwise delete what follows the image before that has arrived, every time. Under writes far above the rate that
// is still a close race, so after a lost one the growth counts twice.
func (s *image) spendCredit(n int64) bool {
	size := s.log.Size()
	growth := max(size-s.size, 0)
	if s.overtaken {
		growth *= 2
	}
	s.size = size
	s.credit += growth

	if s.credit < n {
		return false
	}
	s.credit -= n
	return true
}
