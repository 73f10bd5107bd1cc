package store

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/feature"
	"sekali/meta"
)

const (
	groupPrefix   = "config/group/" // config/group/<id>: what is set, name to value
	groupIDMax    = 1000            // bytes of the id of a group with settings; the key holds it
	groupCountMax = 10_000          // groups with settings
)

// ErrGroupSettings is wrapped by the error for a group that cannot have settings.
var ErrGroupSettings = errors.New("store: the group cannot have settings")

// groupSets are the stored settings of groups; under Store.mu. The map of one group is replaced, never changed.
type groupSets struct {
	byID    map[string]map[string]string
	version uint64 // rises with every change
}

// ReadGroupSettings decodes the settings of groups in a metadata state, by group id.
func ReadGroupSettings(state *meta.State) (byID map[string]map[string]string, err error) {
	byID = map[string]map[string]string{}
	state.Range(groupPrefix, func(it meta.Item) bool {
		byID[it.Key[len(groupPrefix):]], err = decodeSet(it)
		return err == nil
	})
	return byID, err
}

func (s *Store) loadGroups(state *meta.State) error {
	byID, err := ReadGroupSettings(state)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups = groupSets{byID, s.groups.version + 1}
	return err
}

// applyGroup shows one change of the metadata, if it is of a group's settings.
func (s *Store) applyGroup(it meta.Item) (err error) {
	id, ok := strings.CutPrefix(it.Key, groupPrefix)
	if !ok {
		return nil
	}

	var set map[string]string
	if it.Value != nil {
		if set, err = decodeSet(it); err != nil {
			return err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups.version++
	delete(s.groups.byID, id)
	if len(set) > 0 {
		s.groups.byID[id] = set
	}
	return nil
}

// GroupSettings returns the stored settings of all groups that have some, and a version that rises with each change.
// The map is nil if the version is still known. The maps in it must not be changed.
func (s *Store) GroupSettings(known uint64) (byID map[string]map[string]string, version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known == s.groups.version {
		return nil, known
	}
	return maps.Clone(s.groups.byID), s.groups.version
}

// GroupConfig returns a copy of the stored settings of a group, which need not exist.
func (s *Store) GroupConfig(id string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	set := map[string]string{}
	maps.Copy(set, s.groups.byID[id])
	return set
}

// EditGroup lets edit change the stored settings of a group in place. edit may be called several times.
func EditGroup(id string, edit func(set map[string]string) error) Edit {
	return Edit{func(d *draft) (p planned, _ error) {
		s, key := d.s, groupPrefix+id
		was, set := s.GroupConfig(id), s.GroupConfig(id)
		if err := edit(set); err != nil || maps.Equal(was, set) {
			return p, err
		}

		s.mu.Lock()
		count := len(s.groups.byID) + d.newGroups
		s.mu.Unlock()
		switch {
		case len(id) > groupIDMax:
			return p, fmt.Errorf("%w: its id is longer than %d bytes", ErrGroupSettings, groupIDMax)
		case len(was) == 0 && count >= groupCountMax:
			return p, fmt.Errorf("%w: %d groups have some already; delete those of unused groups", ErrGroupSettings, count)
		}

		p.txn = txn{[]meta.Cond{asRead(d.state, key)}, []meta.Op{setOp(key, set)}}
		p.newGroup = len(was) == 0
		if d.dry {
			return p, nil
		}

		return p, s.useFeatures(append(feature.OfGroup(set), feature.OwnSettings)...)
	}}
}

// groups returns the operations that store the settings of Kafka's groups.
func (im *importer) groups() (ops []meta.Op) {
	for _, id := range slices.Sorted(maps.Keys(im.k.Groups)) {
		switch set := im.k.Groups[id]; {
		case len(set) == 0:
		case len(id) > groupIDMax:
			im.warn(NoticeNotImported, "", fmt.Sprintf("the settings of the group %.100q..., whose id is too long", id))
		default:
			ops = append(ops, setOp(groupPrefix+id, set))
		}
	}
	return ops
}
