package broker

import (
	"strings"

	"sekali/batch"
	"sekali/internal/broker/fetchsession"
)

// How consumers get past offsets without records where Kafka's logs have none.

// from is the offset at which a read begins. Clients know the coordinators' topics as compacted, so they never expect
// to fall behind their start. The coordinators raise that start once they have appended every live key again, which
// lets a reader skip to it as it would skip compacted records.
//
// This program's own clients get OFFSET_OUT_OF_RANGE, since a mirror must know that it has missed records.
func (p *fetchPart) from(w *fetchsession.Want, f *fetch) int64 {
	if !p.topic.Internal || w.Offset < 0 || f.ownClient || f.c.software == "sekali" {
		return w.Offset
	}
	return max(w.Offset, p.log.Offsets().Start)
}

// marksHoles reports whether the client gets a marker for dropped duplicates at the end of the partition. These clients
// move their position past a marker, but not past a batch without records. Unknown ones get none, because some hand
// markers to the application. kafka-python names itself only in versions that do not; aiokafka never names itself.
func (p *fetchPart) marksHoles(f *fetch) bool {
	return p.topic.Config.IDs.WindowMs > 0 &&
		(f.c.librdkafka.Load() || f.c.software == "kafka-python" || strings.HasPrefix(f.slot.hdr.ClientID, "aiokafka-"))
}

// markHole completes a read that found no record up to its limit. The marker has no producer, so it ends no
// transaction.
func (p *fetchPart) markHole(w *fetchsession.Want, f *fetch) {
	if w.Offset < p.log.Offsets().Start {
		return // the read went to the bucket
	}
	last := p.limit(f.committed) - 1
	marker := batch.AppendMarker(nil, last, p.log.EpochAt(last), batch.Marker{PID: -1, Epoch: -1, Commit: true, Time: -1})
	p.read.Parts, p.read.Size, p.read.OnlyEmpty = append(p.read.Parts, marker), len(marker), false
}
