package fsck

import (
	"strings"

	"sekali/internal/storage/offsetlist"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// foreign judges a name that is none of a segment's.
func (p *partCheck) foreign(name string) {
	switch name {
	case epochName, store.TopicIDFile, plog.AbortedFile, plog.HolesFile, tierKeyFile:
	case epochName + ".tmp", store.TopicIDFile + ".tmp", plog.AbortedFile + ".tmp", plog.HolesFile + ".tmp",
		tierKeyFile + ".tmp":
		p.note(name, ruleFiles, "an unfinished file", "")
	default:
		if !strings.HasPrefix(name, offsetlist.Prefix) {
			p.note(name, ruleFiles, "not a file of the partition, left alone", "")
		}
	}
}
