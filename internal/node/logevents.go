package node

import (
	"sekali/internal/node/norecords"
	"sekali/internal/node/notes"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// NoRecords knows which deleted offsets had no record.
func (n *Node) NoRecords() *norecords.Table { return n.noRecords() }

// newNoRecords needs the open store.
func (n *Node) newNoRecords() *norecords.Table {
	return norecords.New(notes.Store{Meta: store.TierMeta{MetadataStore: n.cfg.Meta, Store: n.store}, Clock: n.clk})
}

// deletionEvents notes, before a deletion, which of its offsets had no record.
type deletionEvents struct {
	plog.Events
	n *Node
}

// Deleting is called by a log that is about to raise its start.
func (e deletionEvents) Deleting(l *plog.Log, below int64) {
	e.n.NoRecords().Deleting(e.n.Whole(l), below)
	e.Events.Deleting(l, below)
}

// logEvents is store.Config.Events. The coordinators' topics need no spans, since every fetch skips to their start.
func (n *Node) logEvents(tp store.TP) plog.Events {
	if n.cfg.Store.Events == nil {
		return nil
	}

	events := n.cfg.Store.Events(tp)
	if events != nil && !store.IsInternalName(tp.Topic) {
		return deletionEvents{events, n}
	}
	return events
}
