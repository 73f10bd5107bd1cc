package auth

import "sekali/meta"

// keySummary changes whenever a rule or credential does: a write raises latest, and deletions alone lower count.
type keySummary struct {
	count  int
	latest meta.Rev
}

func summarize(state *meta.State) (sum keySummary) {
	for _, prefix := range []string{aclPrefix, scramPrefix} {
		state.Range(prefix, func(it meta.Item) bool {
			sum.count++
			sum.latest = max(sum.latest, it.Rev)
			return true
		})
	}
	return sum
}

// Follow takes over the rules and credentials of the metadata at a revision, for changes that other nodes have made. A
// revision older than the one in force is ignored. After an error, which wraps ErrStored, the earlier ones stay.
func (s *Store) Follow(state *meta.State, rev meta.Rev) error {
	for {
		old := s.now.Load()
		if old != nil && old.rev >= rev {
			return nil
		}

		secret, _ := state.Get(secretKey)
		next := &snapshot{rev: rev, since: rev, keys: summarize(state), secret: secret.Value}

		// Most revisions change neither rules nor credentials, and then nothing has to be decoded again.
		if old != nil && old.keys == next.keys {
			next.rules, next.users = old.rules, old.users
			next.since = old.since
		} else if err := next.read(state); err != nil {
			return err
		}

		if s.now.CompareAndSwap(old, next) {
			if s.Changed != nil && next.since == rev {
				s.Changed()
			}
			return nil
		}
	}
}

// Revision identifies the rules and credentials in force: it changes whenever they do.
func (s *Store) Revision() meta.Rev { return s.now.Load().since }
