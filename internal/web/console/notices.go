package console

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/health/notice"
)

const (
	// noticeRowsMax is how many subjects a page lists for one kind of notice.
	noticeRowsMax = 10
	// noticeFresh is how long the overview names a warning after its latest event.
	noticeFresh = 5 * time.Minute
)

// noticeCard is the notices of one kind on a page, the latest first.
type noticeCard struct {
	notice.Wording
	Rows []notice.Notice
	More int
}

// Warns reports whether the card is about a likely mistake.
func (c noticeCard) Warns() bool { return c.Level >= slog.LevelWarn }

// noticeCards joins the notices of all nodes that belong on a page and that the viewer may see. Warnings come first.
func (v *visit) noticeCards(reports []*Report, belongs func(*notice.Notice) bool) (cards []noticeCard) {
	byKind := map[notice.Kind][]notice.Notice{}
	for _, n := range notice.Merge(collect(reports, func(r *Report) []notice.Notice { return r.Notices })) {
		if !belongs(&n) || !v.seesNotice(&n) {
			continue
		}
		if !v.private || !v.seesCluster() {
			n.Client.Principal = ""
		}
		byKind[n.Kind] = append(byKind[n.Kind], n)
	}

	for kind, all := range byKind {
		if w := kind.Wording(); w.Title != "" {
			shown := min(len(all), noticeRowsMax)
			cards = append(cards, noticeCard{w, all[:shown], len(all) - shown})
		}
	}
	slices.SortFunc(cards, func(a, b noticeCard) int {
		return cmp.Or(cmp.Compare(b.Level, a.Level), cmp.Compare(a.Title, b.Title))
	})
	return cards
}

// seesNotice reports whether the viewer may describe all that a notice names.
func (v *visit) seesNotice(n *notice.Notice) bool {
	switch {
	case n.Topic != "" && !v.seesTopic(n.Topic):
		return false
	case n.TxnID != "" && !v.may(auth.Describe, auth.TransactionalID, n.TxnID):
		return false
	case n.Group != "":
		return v.seesGroup(n.Group)
	}
	return v.seesCluster()
}

// listOf names the page that lists a notice.
func listOf(n *notice.Notice) string {
	switch {
	case n.Kind == notice.LocksExpire:
		return "queues"
	case n.Group != "", n.Kind == notice.ReadsAborted:
		return "groups"
	}
	return "producers"
}

func listedOn(page string) func(*notice.Notice) bool {
	return func(n *notice.Notice) bool { return listOf(n) == page }
}

func (p *overviewPage) addNotices(v *visit, reports []*Report) {
	fresh := func(n *notice.Notice) bool { return n.Age < noticeFresh }
	for _, card := range v.noticeCards(reports, fresh) {
		if card.Warns() {
			p.problem("warn", listOf(&card.Rows[0]), "%s", card.Title)
		}
	}
}
