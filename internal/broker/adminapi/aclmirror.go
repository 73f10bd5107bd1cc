package adminapi

import (
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/mirror/owner"
)

// openedByMirror returns a topic that a mirror does not copy, and to which its ALLOW with a wildcard or a prefix would
// give access; or else nothing. Only the node can tell, since the mirror may have no right to list such a topic.
// sender is empty for any other client.
func (s *Handlers) openedByMirror(sender string, b auth.Binding) (first string) {
	prefix, isPattern := b.Name, b.Pattern == auth.Prefixed
	if !isPattern && b.Name == auth.Wildcard {
		prefix, isPattern = "", true
	}
	if sender == "" || !isPattern || b.Type != auth.Topic || b.Permission != auth.Allow {
		return ""
	}

	mirror, _ := owner.Parse(sender)
	for name, t := range s.store.Catalog().ByName {
		if t.Internal || strings.HasPrefix(name, owner.JournalPrefix) || !strings.HasPrefix(name, prefix) {
			continue
		}
		if of, _ := owner.Parse(t.Config.Mirror); of.Name != mirror.Name && (first == "" || name < first) {
			first = name
		}
	}
	return first
}
