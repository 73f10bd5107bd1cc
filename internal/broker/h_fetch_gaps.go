package broker

import (
	"bytes"
	"io"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/internal/broker/fetchsession"
	"sekali/internal/node/holes"
	"sekali/internal/storage/plog"
	"sekali/internal/wire"
)

// How consumers get past offsets without records where Kafka's logs have none.

// from is the offset at which a read begins. A client below the log start skips to it, as it would skip compacted
// records, if it misses nothing by that.
func (p *fetchPart) from(w *fetchsession.Want, f *fetch) int64 {
	start := plog.Tiered(p.log).LogStart()
	if 0 <= w.Offset && w.Offset < start && p.missesNothing(w, f, start) {
		return start
	}
	return w.Offset
}

// missesNothing reports whether a client has no use for the deleted offsets from its own up to the log start. A mirror
// must know of every batch that it has missed, markers too. It is among this program's own clients that read
// uncommitted records.
func (p *fetchPart) missesNothing(w *fetchsession.Want, f *fetch, start int64) bool {
	own := f.ownClient || f.c.software == "sekali"
	switch {
	case p.topic.Internal:
		// Clients know the coordinators' topics as compacted, so they never expect to fall behind their start. The
		// coordinators raise that start once they have appended every live key again.
		return !own
	case own && !f.committed:
		return false
	}
	return f.c.s.core.NoRecords().Pass(p.topic.ID, w.Partition, w.Offset) >= start
}

// reachStart takes a client that has skipped to the log start there, if no batch follows that would. One that reads up
// to the end of the partition would wait for ever otherwise.
func (p *fetchPart) reachStart(in *plog.ReadIn, w *fetchsession.Want) {
	switch {
	case in.From == w.Offset || in.From != p.limit(in.Committed):
	case in.SkipEmpty:
		p.read.OnlyEmpty = true // closeHole knows what such a client understands
	default:
		p.tail = batch.AppendEmpty(nil, in.From-1, in.From-1, -1)
	}
}

// markerVersion is the first version of Fetch whose clients all skip markers. Below it, the Reader of kafka-go and
// kafka-python up to 2.0 return them as records.
const markerVersion = 11

// passesMarkers reports whether the client is known to move its position past a marker. Unknown ones get no marker that
// the log lacks. kafka-python names itself only in versions that skip markers; aiokafka never names itself. Old Java
// clients and kafka-python 2.2 are told by their fetch sessions. Newer Java clients need no marker, since they
// get the batches without records.
func (f *fetch) passesMarkers() bool {
	if f.c.librdkafka.Load() || f.c.software == "kafka-python" || strings.HasPrefix(f.slot.hdr.ClientID, "aiokafka-") {
		return true
	}
	return (f.cx.Sess != nil || f.c.software == "apache-kafka-java") && f.version < emptyBatchVersion
}

// hidesMarkers reports whether the client might take a marker for a record. Such a client cannot leave out aborted
// batches either, so the node does that if it reads committed. Others need the markers to reach the end of the
// partition. sarama knows markers in every version, and old ones tell their name only by the default client id.
func (f *fetch) hidesMarkers() bool {
	if f.version >= markerVersion || f.cx.Create || f.passesMarkers() {
		return false
	}
	return f.c.software != "sarama" && f.slot.hdr.ClientID != "sarama"
}

// marksHoles reports whether the client gets a marker for dropped duplicates at the end of the partition.
func (p *fetchPart) marksHoles(f *fetch) bool {
	return p.topic.Config.IDs.WindowMs > 0 && f.passesMarkers()
}

// closeHole sets the tail that takes the client over offsets without records to the limit of a read.
func (p *fetchPart) closeHole(in *plog.ReadIn, f *fetch) {
	last := p.limit(f.committed) - 1
	switch {
	case p.read.OnlyEmpty && f.passesMarkers():
		p.tail = p.markerAt(last)
	case p.read.OnlyEmpty && strings.HasPrefix(f.slot.hdr.ClientID, "kafka-python-2.0."):
		// It passes a batch without records, but fails on a response that has no record at all. It drops those below
		// its position, as every consumer must.
		if before := p.batchBefore(in); before != nil {
			p.tail = batch.AppendEmpty(before, last, last, p.log.EpochAt(last))
		}
	case p.read.Size > 0 && !p.read.More && p.marksHoles(f) && f.c.librdkafka.Load():
		// It fetches next behind the last batch, but commits behind the last record or marker.
		if holes.End(p.log, last, last+1) == last {
			p.tail = p.markerAt(last)
		}
	}
	p.read.OnlyEmpty = p.read.OnlyEmpty && p.tail == nil
}

// markerAt returns a marker without a producer, which ends no transaction.
func (p *fetchPart) markerAt(offset int64) []byte {
	epoch := p.log.EpochAt(offset)
	if m := plog.Tiered(p.log).Mark(); m.Holds() && offset == m.End-1 {
		epoch = m.Epoch // the disk may no longer know it
	}
	return batch.AppendMarker(nil, offset, epoch, batch.Marker{PID: -1, Epoch: -1, Commit: true, Time: -1})
}

// batchBefore returns a copy of the last batch with records below a read, or nil if the disk has none that fits.
func (p *fetchPart) batchBefore(in *plog.ReadIn) []byte {
	var got plog.Fetch
	defer got.Release()

	from := holes.End(p.log, p.log.Offsets().Start, in.From) - 1
	err := p.log.Read(plog.ReadIn{From: from, BytesMax: 1, AtLeast1: true, Copy: true}, &got)
	if err != nil || got.Size == 0 || (got.Size > in.BytesMax && !in.AtLeast1) {
		return nil
	}
	if v := batch.View(got.Parts[0]); v.Count() > 0 && v.BaseOffset() < in.From {
		return bytes.Clone(v)
	}
	return nil // compaction came in between
}

// putRecords puts what was read, and then the tail, into a response.
func (p *fetchPart) putRecords(a *wire.FetchPart) {
	switch inMemory := len(p.read.Parts) > 0; {
	case p.tail == nil && inMemory:
		a.Records = p.read.Parts
	case p.tail == nil:
		a.Later, a.LaterBytes = &p.read, p.bytes
	case inMemory || p.read.Size == 0:
		a.Records = append(slices.Clip(p.read.Parts), p.tail)
	default:
		a.Later, a.LaterBytes = io.MultiReader(&p.read, bytes.NewReader(p.tail)), p.bytes
	}
}
