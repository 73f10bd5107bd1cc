package adminapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// checkOwner rejects a change unless the topic's owner is its sender (M1, M2). Both are empty outside a mirror.
func checkOwner(has, sender string) *api.Refused {
	switch sender {
	case has:
		return nil
	case "":
		return api.RefuseErr(plog.ErrMirrored)
	}
	return api.RefuseErr(plog.ErrMirrorFenced)
}

// checkNewOwner lets nobody give a topic to another owner than itself.
func checkNewOwner(set map[string]string, sender string) *api.Refused {
	if to := set[owner.Setting]; to != "" && to != sender {
		return api.Refuse(kerr.PolicyViolation, "Only sekali mirror sets "+owner.Setting+".")
	}
	return nil
}

// checkDeletion lets a mirror delete only its own topics (M2), and nobody a journal whose copies depend on it.
func checkDeletion(c *store.Catalog, t *store.Topic, sender string) *api.Refused {
	if sender != "" && t.Config.Mirror != sender {
		return api.RefuseErr(plog.ErrMirrorFenced)
	}

	mirror, _ := owner.Parse(t.Config.Mirror)
	if mirror.Name == "" || t.Name != owner.JournalPrefix+mirror.Name {
		return nil
	}

	var copies []string
	for name, other := range c.ByName {
		if by, _ := owner.Parse(other.Config.Mirror); by.Name == mirror.Name && other.ID != t.ID {
			copies = append(copies, name)
		}
	}
	if len(copies) == 0 {
		return nil
	}
	return api.Refuse(kerr.PolicyViolation, fmt.Sprintf("Without this journal, %s and any other copy of the mirror "+
		"(%d in all) would lose their cut and stay read-only. It can go after a takeover, or with the copies. "+
		"To see them, run: sekali mirror status %s", slices.Min(copies), len(copies), mirror.Name))
}

// author is who changes a topic's settings. The zero value is an ordinary client.
type author struct {
	caller api.Caller

	mirror  string
	expects string // the owner that the topic must have

	acceptsGap bool // a window of message ids may leave out stored records
}

// authorOf returns who changes a resource. A mirror expects to own the topic, unless the resource's tags name another
// owner.
func authorOf(r *api.Request, resource *kmsg.Tags) author {
	if from, ok := fronttag.OwnerOf(resource); ok && r.Mirror != "" {
		return author{caller: r.Caller, mirror: r.Mirror, expects: from}
	}
	return author{caller: r.Caller, mirror: r.Mirror, expects: r.Mirror, acceptsGap: fronttag.Marked(resource)}
}

// check judges a change of a topic's own settings. It runs inside the change, so the owner cannot move meanwhile.
func (a author) check(t *store.Topic, old, set map[string]string) *api.Refused {
	has := old[owner.Setting]
	was, _ := owner.Parse(has)
	sender, _ := owner.Parse(a.mirror)
	switch {
	case a.mirror == "" && has != "": // a client changes a mirror's topic
		if maps.Equal(followed(old), followed(set)) {
			return nil
		}
		return api.RefuseErr(plog.ErrMirrored)
	case a.mirror == "": // a client changes an ordinary topic
	case t.Internal:
		return api.Refuse(kerr.InvalidRequest, "Topic "+t.Name+" is internal and cannot be mirrored.")
	case has == "" && maps.Equal(old, set): // the repeat of a release
	case has != a.expects, has != "" && (was.Name != sender.Name || was.Generation > sender.Generation):
		// The owner is not the expected one, or is another mirror, or is a newer generation of this one.
		return api.RefuseErr(plog.ErrMirrorFenced)
	}
	return checkNewOwner(set, a.mirror)
}

// followed returns the settings in which a mirror's topic follows its source: all but those that operators may change.
func followed(set map[string]string) map[string]string {
	set = maps.Clone(set)
	maps.DeleteFunc(set, func(name, _ string) bool {
		switch first, _, _ := strings.Cut(name, "."); first {
		case "flush", "remote", "local", "unclean", "leader", "follower":
			return true
		}
		return name == "min.insync.replicas" || name == store.IDSettingPrefix+"max.ids"
	})
	return set
}

// attachIDFloor tells a mirror below which offset the partition remembers no message id.
func (s *Handlers) attachIDFloor(out *kmsg.ListOffsetsResponseTopicPartition, topic string, request *kmsg.Tags) {
	if out.ErrorCode != 0 || !fronttag.AsksIDFloor(request) {
		return
	}
	l, code := s.topology.Log(topic, out.Partition, -1)
	if code != 0 {
		return
	}

	loading := l.IDState().Loading // asked first, since the load may end before the next line
	progress := l.IDProgress(0, 0)

	// Above the high watermark another leader may put other records.
	switch floor := min(progress.Floor, l.Offsets().High); {
	case floor > 0:
		fronttag.AttachIDFloor(&out.UnknownTags, floor)
	case loading || progress.Held > 0:
		fronttag.AttachIDFloor(&out.UnknownTags, fronttag.AllIDs)
	}
}
