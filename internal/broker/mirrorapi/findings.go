package mirrorapi

import (
	"fmt"
	"maps"
	"slices"

	"sekali/internal/cluster/status"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/store"
)

// findings names the topics that belong to no running mirror, and so keep their records for ever.
func findings(c *store.Catalog) (all []status.Finding) {
	copies := map[string][]string{}
	for name, t := range c.ByName {
		if by, _ := owner.Parse(t.Config.Mirror); by.Name != "" && c.ByName[owner.JournalPrefix+by.Name] == nil {
			copies[by.Name] = append(copies[by.Name], name)
		}
	}

	for _, mirror := range slices.Sorted(maps.Keys(copies)) {
		topics := slices.Sorted(slices.Values(copies[mirror]))
		switch mirror {
		case owner.OfKept.Name:
			for _, name := range topics {
				all = append(all, status.Finding{Kind: status.KindMirrorKept, Resolved: true, Text: fmt.Sprintf("topic %s has "+
					"records that a takeover or a new copy has overridden; they stay until it is deleted", name)})
			}
		case owner.Discarding:
			for _, name := range topics {
				all = append(all, status.Finding{Kind: status.KindMirrorOrphan,
					Text: fmt.Sprintf("topic %s is read-only, because it is being discarded", name),
					Help: "if that was interrupted, run: " + owner.DiscardCommand(name, "")})
			}
		default:
			all = append(all, status.Finding{Kind: status.KindMirrorOrphan,
				Text: fmt.Sprintf("mirror %s has no journal, so its copies (%d, such as %s) are read-only and never expire",
					mirror, len(topics), topics[0]),
				Help: "to see what a takeover would do, run: sekali mirror promote " + mirror})
		}
	}
	return all
}
