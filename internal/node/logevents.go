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

// retentionEvents are the events of a log whose owner wants to hear of retention, as a broker does.
type retentionEvents interface {
	plog.Events
	Retired(from, to, newest int64, by *plog.Config)
}

// deletionEvents adds the event that comes before a deletion.
type deletionEvents struct {
	retentionEvents
	n *Node
}

// Deleting is called by a log that is about to raise its start.
func (e deletionEvents) Deleting(l *plog.Log, below int64) {
	e.n.NoRecords().Deleting(e.n.Whole(l), below)
}

// logEvents is store.Config.Events. The coordinators' topics need no spans, since every fetch skips to their start.
func (n *Node) logEvents(tp store.TP) plog.Events {
	if n.cfg.Store.Events == nil {
		return nil
	}

	events := n.cfg.Store.Events(tp)
	if r, ok := events.(retentionEvents); ok && !store.IsInternalName(tp.Topic) {
		return deletionEvents{r, n}
	}
	return events
}
