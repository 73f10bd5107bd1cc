package console

import (
	"cmp"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"sekali/internal/access/auth"
)

var kindBadges = map[Kind]badge{
	InCommitted: {"good", "committed"}, InAborted: {"bad", "aborted"}, InOpen: {"warn", "open transaction"},
	InEnded: {"info", "transaction ended"}, CommitMarker: {"", "commit marker"}, AbortMarker: {"", "abort marker"},
	Control: {"", "control record"}, Hole: {"", "hole"},
}

// Badge is empty for a record outside transactions.
func (e Entry) Badge() badge { return kindBadges[e.Kind] }

// IsRecord reports whether a producer wrote the entry.
func (e Entry) IsRecord() bool {
	return e.Kind != Hole && e.Kind != Control && e.Kind != CommitMarker && e.Kind != AbortMarker
}

type recordsPage struct {
	*RecordPage
	TP                           TP
	LastPartition                int
	Offset                       string // as asked for
	Content                      bool
	URLs                         []string
	Oldest, Older, Newer, Newest string
}

// number reads a parameter that may be absent, and is else not negative.
func (v *visit) number(name string, absent int64, bits int) (int64, *failure) {
	given := strings.TrimSpace(v.query.Get(name))
	if given == "" {
		return absent, nil
	}
	n, err := strconv.ParseInt(given, 10, bits)
	if err != nil || n < 0 {
		return 0, &failure{Status: http.StatusBadRequest, Title: "Not a valid " + name,
			Text: "Give a whole number from 0 on, or leave it empty."}
	}
	return n, nil
}

func (v *visit) records() (any, *failure) {
	name := v.query.Get("topic")
	if !v.may(auth.Read, auth.Topic, name) {
		return nil, v.denied(auth.Read, auth.Topic, name)
	}

	partition, badPartition := v.number("partition", 0, 32)
	from, badOffset := v.number("offset", -1, 64)
	if failed := cmp.Or(badPartition, badOffset); failed != nil {
		return nil, failed
	}
	from, failed := v.jump(TP{name, int32(partition)}, from)
	if failed != nil {
		return nil, failed
	}

	q := &RecordQuery{TP: TP{name, int32(partition)}, From: from, Content: v.private}
	t, reports, failed := v.oneTopic(name, Query{Records: q})
	if failed != nil {
		return nil, failed
	}
	if partition >= int64(len(t.Partitions)) {
		return nil, notFound("No such partition", "The topic has "+plural(len(t.Partitions), "partition")+", counted from 0.")
	}

	p := recordsPage{
		TP: q.TP, LastPartition: len(t.Partitions) - 1, Offset: v.query.Get("offset"), Content: v.private, URLs: v.cfg.URLs,
	}
	for _, r := range reports {
		p.RecordPage = cmp.Or(p.RecordPage, r.Records)
	}
	if p.RecordPage == nil {
		return nil, unavailable("The partition has no leader that responds.")
	}

	if p.From > p.Start {
		p.Oldest = v.linkWith("offset", p.Start)
		p.Older = v.linkWith("offset", max(p.From-cmp.Or(p.Back, pageRows), p.Start))
	}
	if p.Next < p.High {
		newest := maps.Clone(v.query)
		newest.Del("offset")
		p.Newer, p.Newest = v.linkWith("offset", p.Next), "?"+newest.Encode()
	}
	return p, nil
}
