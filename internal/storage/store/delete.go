package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"slices"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// DeleteTopic deletes a topic, step by step: a durable record that it goes (from here on the catalog does not show
// it, and a crash cannot bring it back); before, which tells the coordinators and returns when what they wrote is
// durable; the logs are taken out of service and the directories renamed, durably; what the offset files say about
// it is removed; the record is deleted, and the name is free. The space is given back by later Ticks.
//
// An error after the first step leaves the topic in deletion: DeleteTopic with the same id goes on, as it does for
// those in Interrupted. Errors: ErrUnknownTopicID, also while another call works on the same topic;
// ErrImaged.
//
// In a cluster it is DeleteTopics and a bounded wait for the name to be free; before is not called.
func (s *Store) DeleteTopic(id TopicID, before func([]Topic) error) error {
	if s.cl != nil {
		return s.deleteShared(id)
	}
	return s.DeleteTopics(context.Background(), []TopicID{id}, nil, before)[0]
}

// DeleteTopics is DeleteTopic for topics that share each step, and returns the error of each. check, unless it is nil,
// can reject a topic. When ctx ends, those whose logs are still in service stay in Interrupted.
//
// In a cluster it only makes the deletions durable, and before is not called. Every node then removes its replicas, and
// the controller frees the names.
func (s *Store) DeleteTopics(ctx context.Context, ids []TopicID, check func(*Topic) error,
	before func([]Topic) error) []error {
	edits := make([]Edit, len(ids))
	for i, id := range ids {
		edits[i] = markDeleting(id, check)
	}
	if s.cl != nil {
		return s.Apply(ctx, false, edits...)
	}
	errs, own := s.beginDeletes(ctx, ids, edits)
	var topics []Topic
	var results []*error
	for i, l := range own {
		switch {
		case l == nil:
		case slices.ContainsFunc(l.topic.parts, func(p *part) bool { return p.imaged.Load() }):
			errs[i] = &TopicError{l.topic.Name, ErrImaged}
		default:
			topics, results = append(topics, *l.topic), append(results, &errs[i])
		}
	}
	for i, err := range s.finishDeletes(ctx, topics, before) {
		*results[i] = err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range own {
		if l != nil {
			l.busy = false
		}
	}
	return errs
}

// Interrupted lists topics whose deletion has begun and not ended, and that no call works on.
func (s *Store) Interrupted() (out []Topic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leaving {
		if !l.busy {
			out = append(out, *l.topic)
		}
	}
	return out
}

// beginDeletes makes deletions durable, or takes up those that were begun. Each gets an error or is marked busy.
func (s *Store) beginDeletes(ctx context.Context, ids []TopicID, marks []Edit) ([]error, []*leaving) {
	s.deleting.Lock()
	defer s.deleting.Unlock()
	errs, own := s.Apply(ctx, false, marks...), make([]*leaving, len(ids))
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, id := range ids {
		if errs[i] != nil && !errors.Is(errs[i], ErrUnknownTopicID) {
			continue
		}
		if l := s.leaving[id]; l == nil || l.busy {
			errs[i] = ErrUnknownTopicID
		} else {
			errs[i], own[i], l.busy = nil, l, true
		}
	}
	return errs, own
}

func (s *Store) finishDeletes(ctx context.Context, topics []Topic, before func([]Topic) error) []error {
	if len(topics) == 0 {
		return nil
	}
	if before != nil {
		if err := before(topics); err != nil {
			return slices.Repeat([]error{err}, len(topics))
		}
	}
	s.epochs.due.Store(true)
	var parts []*part
	for _, t := range topics {
		parts = append(parts, t.parts...)
	}
	s.sync.keepOut(parts...)
	s.wal.disown(parts)
	// Answers on their way to clients hold mappings, which outlive the files: a client that takes none of its answer
	// does not keep the name of the topic.
	fetches, enough := context.WithCancel(ctx)
	defer enough()
	defer s.c.Clock.AfterFunc(deleteWait, enough).Stop()
	errs := make([]error, len(topics))
	for i, t := range topics {
		errs[i] = ctx.Err()
		for n := 0; n < len(t.parts) && errs[i] == nil; n++ {
			errs[i] = s.putAway(fetches, t.parts[n])
		}
	}
	var unflushed error
	if slices.Contains(errs, nil) {
		unflushed = s.flushDeletes(len(parts))
	}
	var frees []Edit
	var results []*error
	for i, t := range topics {
		if err := cmp.Or(errs[i], unflushed); err != nil {
			errs[i] = &TopicError{t.Name, err}
		} else {
			frees, results = append(frees, freeName(t.Name)), append(results, &errs[i])
		}
	}
	for i, err := range s.Apply(context.Background(), false, frees...) {
		*results[i] = err
	}
	return errs
}

// flushDeletes makes the renames of n directories durable, and takes them out of the offset files.
func (s *Store) flushDeletes(n int) error {
	if err := s.c.FS.SyncDir(s.c.Dir); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	s.mu.Lock()
	s.sched.purge = true
	s.mu.Unlock()
	err := s.forget()
	if vfs.IsNoSpace(err) { // deleting is how a full disk gets room again
		s.report("deleted directories", s.purgeSome(n))
		err = s.forget()
	}
	return err
}

// forget files the offsets of what is in the catalog, and nothing else.
func (s *Store) forget() error {
	if s.c.Written {
		if err := s.fileHighs(); err != nil {
			return err
		}
	}
	return s.fileOffsets()
}

// putAway takes a partition's log out of service and renames its directory; fetches under way are waited for until ctx
// ends. A directory that is not there any more was renamed before a crash.
func (s *Store) putAway(ctx context.Context, p *part) error {
	p.chore.Lock()
	defer p.chore.Unlock()
	p.gone = true
	l := p.log.Load()
	if l != nil {
		if err := plog.DeleteUnflushed(ctx, l); err != nil {
			return err
		}
		p.log.Store(nil)
	}
	return s.moveAside(p.tp, p.dir, dirDelete)
}

// moveAside renames a partition directory, if it is there; the caller syncs the data directory.
func (s *Store) moveAside(tp TP, dir string, kind dirKind) error {
	uuid, err := newID(s.c.Rand)
	if err != nil {
		return err
	}
	to := path.Join(s.c.Dir, movedName(tp.Topic, tp.Partition, uuid, kind))
	if err := s.c.FS.Rename(dir, to); err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return fmt.Errorf("store: %w", err)
	}
	return nil
}
