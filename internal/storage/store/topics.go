package store

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"strings"

	"sekali/internal/feature"
	"sekali/internal/vfs"
	"sekali/meta"
)

// NewTopic is a topic to be made. Config is what ParseTopic gave for its settings.
type NewTopic struct {
	Name       string
	Partitions int32
	Internal   bool
	Config     TopicConfig
	Factor     int16     // in a cluster: replicas of each partition; 0 or less: the default
	Assignment [][]int32 // in a cluster: the nodes of each partition; nil: any
}

// CreateTopics makes topics, all or none: one metadata transaction and one SyncAll. When it returns the catalog
// shows them, they are durable, and their partitions take appends. An error is a *TopicError where it concerns one
// topic, with ErrInvalidName, ErrTopicExists, ErrTwice, ErrPartitions, ErrTooMany or an *InvalidConfigError below
// it. An error that wraps meta.ErrUnknown leaves open whether the topics exist.
func (s *Store) CreateTopics(in ...NewTopic) ([]*Topic, error) {
	in = s.protectNew(in)
	if s.cl != nil {
		return s.createShared(in, false)
	}
	s.admin.Lock()
	defer s.admin.Unlock()
	if err := s.validate(in); err != nil {
		return nil, err
	}
	if err := s.passDeletedEpochs(); err != nil {
		return nil, err
	}
	var all []*part
	var conds []meta.Cond
	var ops []meta.Op
	ids := make([]TopicID, len(in))
	for i, n := range in {
		id, err := newID(s.c.Rand)
		if err != nil {
			return nil, err
		}
		ids[i] = id
		for p := range n.Partitions {
			all = append(all, s.newPart(n.Name, id, p))
		}
		conds = append(conds, meta.Cond{Key: topicPrefix + n.Name})
		rec := record{id: id, Partitions: n.Partitions, State: stateActive, Internal: n.Internal}
		if rec, err = s.noteFeatures(rec, n.Config); err != nil {
			return nil, err
		}
		ops = append(ops, meta.Op{Key: topicPrefix + n.Name, Value: encodeRecord(rec)})
		if len(n.Config.Set) > 0 {
			ops = append(ops, meta.Op{Key: configPrefix + n.Name, Value: encodeSet(s.overDefaults(n.Config).stored())})
		}
	}
	configs := make(map[string]TopicConfig, len(in))
	for _, n := range in {
		configs[n.Name] = s.overDefaults(n.Config)
	}
	if err := s.introduce(all, configs, conds, ops); err != nil {
		if errors.Is(err, errConflict) {
			err = ErrTopicExists
		}
		return nil, err
	}
	cat := s.cat.Load()
	out := make([]*Topic, len(in))
	for i, id := range ids {
		s.warnNoEffect(in[i].Name, nil, configs[in[i].Name].Set)
		if out[i] = cat.ByID[id]; out[i] == nil {
			return nil, &TopicError{in[i].Name, ErrUnknownTopicID} // deleted again meanwhile
		}
	}
	return out, nil
}

// noteFeatures lists the features that a topic's settings need, and returns its record with their marks.
func (s *Store) noteFeatures(rec record, c TopicConfig) (_ record, err error) {
	if c = s.overDefaults(c); !rec.IDs && c.IDs.On() {
		rec.IDs, err = true, s.useIDs()
	}
	if err == nil && !rec.Mirrored && c.Mirror != "" {
		rec.Mirrored, err = true, s.useMirror()
	}
	if err == nil && c.Tier.On {
		err = s.tiers.use()
	}
	if err == nil {
		err = s.useFeatures(feature.OfTopic(c.stored())...)
	}
	return rec, err
}

// overDefaults puts a topic's own settings over the present defaults; they have been checked.
func (s *Store) overDefaults(c TopicConfig) TopicConfig {
	if r, err := ParseTopic(c.Set, s.Defaults().over(c.floors)); err == nil {
		return r
	}
	return c
}

// introduce makes new partitions durable, opens them and does the transaction that shows them; under admin. What a
// refusal or an error before the transaction leaves is removed; if its outcome is unknown everything stays, and the
// next start knows.
func (s *Store) introduce(all []*part, configs map[string]TopicConfig, conds []meta.Cond, ops []meta.Op) error {
	if err := s.mayCreate(all); err != nil {
		return err
	}
	s.rooms.coming.Store(int64(len(all)))
	defer s.rooms.coming.Store(0)
	if err := s.lay(all, configs); err != nil {
		s.unlay(all)
		return err
	}
	s.mu.Lock()
	for _, p := range all {
		s.prepared[p.tp.ID] = append(s.prepared[p.tp.ID], p)
	}
	s.mu.Unlock()
	err := s.commit(conds, ops)
	if err == nil || errors.Is(err, ErrClosed) || errors.Is(err, meta.ErrUnknown) {
		return err // what the catalog may yet show stays prepared
	}
	s.mu.Lock()
	for _, p := range all {
		delete(s.prepared, p.tp.ID)
	}
	s.mu.Unlock()
	s.unlay(all)
	return err
}

// unlay takes new partitions back that nobody has seen.
func (s *Store) unlay(all []*part) {
	for _, p := range all {
		if l := p.log.Load(); l != nil {
			p.log.Store(nil)
			s.report("closing a new partition", l.Close())
		}
		if p.tp.Partition == 0 {
			s.ids.drop(p.tp.ID)
		}
		if p.laid {
			s.report("removing a new partition", vfs.RemoveAll(s.c.FS, p.dir))
		}
	}
}

// lay makes the directories of new partitions with their topic ids, opens their logs and makes all of it durable.
func (s *Store) lay(all []*part, configs map[string]TopicConfig) error {
	for _, p := range all {
		if err := s.layOne(p, configs[p.tp.Topic]); err != nil {
			return &TopicError{p.tp.Topic, err}
		}
	}
	if err := s.sync.flush(all, true); err != nil {
		return fmt.Errorf("store: flush of new partitions: %w", err)
	}
	for _, p := range all {
		if err := p.log.Load().Err(); err != nil {
			return &TopicError{p.tp.Topic, err}
		}
	}
	return nil
}

func (s *Store) layOne(p *part, c TopicConfig) error {
	if there, err := vfs.Exists(s.c.FS, p.dir); err != nil {
		return fmt.Errorf("store: %w", err)
	} else if there {
		names, err := s.c.FS.ReadDir(p.dir)
		if err != nil || len(names) > 0 {
			return errors.Join(fmt.Errorf("store: %s is in the way: it belongs to no topic", p.dir), err)
		}
	}
	p.laid = true
	if err := s.c.FS.MkdirAll(p.dir, 0o755); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	if err := writePlain(s.c.FS, path.Join(p.dir, TopicIDFile), encodeTopicID(p.tp.ID)); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	l, _, err := s.openWith(p, c, false)
	if err != nil {
		return err
	}
	p.log.Store(l)
	return nil
}

// writePlain creates a file; the caller flushes it.
func writePlain(fs vfs.FS, name string, b []byte) error {
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	return errors.Join(err, f.Close())
}

// Validate makes every check of CreateTopics and nothing else.
func (s *Store) Validate(in ...NewTopic) error {
	in = s.protectNew(in)
	if s.cl != nil {
		_, err := s.createShared(in, true)
		return err
	}
	s.admin.Lock()
	defer s.admin.Unlock()
	return s.validate(in)
}

func (s *Store) validate(in []NewTopic) error {
	if s.closing.Load() {
		return ErrClosed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := map[string]bool{}
	total, mapped := 0, int64(0)
	for _, n := range in {
		err := CheckName(n.Name)
		if err == nil && seen[n.Name] {
			err = ErrTwice
		}
		if err == nil {
			err = s.nameFree(n.Name, seen)
		}
		if err == nil && (n.Partitions < 1 || n.Partitions > PartitionsMax) {
			err = fmt.Errorf("%w: %d, it must lie between 1 and %d", ErrPartitions, n.Partitions, PartitionsMax)
		}
		var config TopicConfig
		if err == nil {
			config, err = ParseTopic(n.Config.Set, s.defaults)
		}
		if err == nil {
			err = checkTier(nil, &config, s.c.AdmitTiered)
		}
		total, mapped = total+int(n.Partitions), mapped+mappedBy(n.Partitions, &config)
		if err == nil {
			err = s.room(total, mapped)
		}
		if err == nil {
			err = checkIDs(config.IDs, n.Partitions, n.Internal)
		}
		if err != nil {
			return &TopicError{n.Name, err}
		}
		seen[n.Name] = true
	}
	return nil
}

// nameFree tests a name against the topics there are, those in deletion included, and against others of the same
// call; under mu.
func (s *Store) nameFree(name string, others map[string]bool) error {
	if _, ok := s.records[name]; ok {
		return ErrTopicExists
	}
	for other := range others {
		if err := s.clash(name, other); err != nil {
			return err
		}
	}
	for other := range s.records {
		if err := s.clash(name, other); err != nil {
			return err
		}
	}
	return nil
}

// clash returns why two different names cannot both be topics.
func (s *Store) clash(name, other string) error {
	if collides(name, other) {
		return fmt.Errorf("%w: %q differs from the topic %q only by '.' and '_'", ErrInvalidName, name, other)
	}
	if !strings.EqualFold(name, other) {
		return nil
	}

	// Where the file system ignores case, as it does on macOS, both topics would have the same directories.
	ignoresCase, err := vfs.Exists(s.c.FS, path.Join(s.c.Dir, strings.ToUpper(FormatFile)))
	if ignoresCase {
		return fmt.Errorf("%w: %q differs from the topic %q only in case, which this file system ignores",
			ErrInvalidName, name, other)
	}
	return err
}

func (s *Store) resolveUpdate(id TopicID, fn func(map[string]string) (map[string]string, error)) (
	*Topic, TopicConfig, error) {
	t, ok := s.cat.Load().ByID[id]
	if !ok {
		return nil, TopicConfig{}, ErrUnknownTopicID
	}
	old := maps.Clone(t.Config.Set)
	if old == nil {
		old = map[string]string{}
	}
	set, err := fn(old)
	if err != nil {
		return nil, TopicConfig{}, err
	}
	c, err := s.resolveChange(t, set)
	if err == nil && t.Internal && (c.Delete || !c.Compact) {
		err = &InvalidConfigError{"cleanup.policy", "this topic must stay compact: committed offsets and transactions are " +
			"read from it at each start, however old they are"}
	}
	if err == nil {
		err = checkTier(t, &c, s.c.AdmitTiered)
	}
	if err == nil {
		err = checkMirroredIDs(&t.Config, &c)
	}
	if err == nil {
		err = checkIDs(c.IDs, int32(len(t.parts)), t.Internal)
	}
	return t, c, err
}

// removeLaid removes a partition directory that no topic has and that holds no record: the rest of a call that a
// crash cut short. False: it holds something.
func removeLaid(fs vfs.FS, dir string) (bool, error) {
	names, err := fs.ReadDir(dir)
	if err != nil {
		return false, fmt.Errorf("store: %w", err)
	}
	for _, n := range names {
		if path.Ext(n) != ".log" {
			continue
		}
		st, err := fs.Stat(path.Join(dir, n))
		if err != nil {
			return false, fmt.Errorf("store: %w", err)
		}
		if st.Size > 0 {
			return false, nil
		}
	}
	if err := vfs.RemoveAll(fs, dir); err != nil {
		return false, fmt.Errorf("store: %w", err)
	}
	return true, nil
}
