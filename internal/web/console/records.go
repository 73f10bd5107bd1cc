package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/access/auth"
)

const (
	// indentedMax bounds indented JSON, which grows with the square of its depth.
	indentedMax = 4 * valueBytesMax
	// listedLinesMax is how many lines indented JSON may have in a list, unless its record is the marked one.
	listedLinesMax = 30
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

// Clipped reports whether a part of the record may be missing.
func (e Entry) Clipped() bool {
	clipped := func(h Header) bool { return h.Value.Cut() || len(h.Name) == headerBytesMax }
	return e.Key.Cut() || e.Value.Cut() || len(e.Headers) < e.HeaderCount || slices.ContainsFunc(e.Headers, clipped)
}

// recordRow is an entry in a list.
type recordRow struct {
	Entry
	TP     TP
	Marked bool // the page was asked for its offset
}

// Indented is the value, laid out if it is a small JSON object or array. Only white space changes, so numbers keep all
// their digits.
func (r recordRow) Indented() Field {
	var out bytes.Buffer
	f := r.Value
	if f.Size > valueBytesMax || binary(f) || !bytes.ContainsAny(f.Bytes, "{[") ||
		json.Indent(&out, f.Bytes, "", "  ") != nil {
		return f
	}

	tooTall := !r.Marked && bytes.Count(out.Bytes(), []byte("\n")) >= listedLinesMax
	if tooTall || out.Len() > indentedMax {
		return f
	}
	return Field{Bytes: out.Bytes(), Size: out.Len()}
}

// recordLink is the address of a record. It has the topic's id, since a later topic with the same name has other
// records at the same offsets.
func (c *Console) recordLink(topic string, partition int32, offset int64) string {
	return fmt.Sprintf("%s/records?topic=%s&partition=%d&offset=%d&topic_id=%s",
		Path, url.QueryEscape(topic), partition, offset, c.cfg.TopicID(topic))
}

type recordsPage struct {
	*RecordPage
	TP                           TP
	TopicID                      string
	Rows                         []recordRow
	LastPartition                int
	Asked                        int64  // the offset at which the page should begin; negative: none
	Offset                       string // the text of the form's input
	Content                      bool
	URLs                         []string
	Oldest, Older, Newer, Newest string
}

// Deleted reports whether the log begins after the offset that was asked for.
func (p *recordsPage) Deleted() bool { return 0 <= p.Asked && p.Asked < p.Start }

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

// recordQuery reads the parameters. The page begins at "time", "offset" or "from", and "offset" also marks its record.
func (v *visit) recordQuery(topic string) (*RecordQuery, *failure) {
	partition, badPartition := v.number("partition", 0, 32)
	from, badFrom := v.number("from", -1, 64)
	from, badOffset := v.number("offset", from, 64)
	if failed := cmp.Or(badPartition, badFrom, badOffset); failed != nil {
		return nil, failed
	}

	tp := TP{topic, int32(partition)}
	from, failed := v.jump(tp, from)
	marks := strings.TrimSpace(v.query.Get("offset")) != ""
	return &RecordQuery{TP: tp, From: from, Content: v.private, Whole: marks}, failed
}

func (v *visit) records() (any, *failure) {
	name := v.query.Get("topic")
	if !v.may(auth.Read, auth.Topic, name) {
		return nil, v.denied(auth.Read, auth.Topic, name)
	}
	q, failed := v.recordQuery(name)
	if failed != nil {
		return nil, failed
	}

	t, reports, failed := v.oneTopic(name, Query{Records: q})
	if failed != nil {
		return nil, failed
	}
	id := v.cfg.TopicID(name)
	if linked := v.query.Get("topic_id"); linked != "" && linked != id {
		return nil, recreated(q)
	}
	if int(q.TP.Partition) >= len(t.Partitions) {
		return nil, notFound("No such partition", "The topic has "+plural(len(t.Partitions), "partition")+", counted from 0.")
	}

	p := &recordsPage{
		TP: q.TP, TopicID: id, LastPartition: len(t.Partitions) - 1, Asked: q.From, Offset: v.query.Get("offset"),
		Content: v.private, URLs: v.cfg.URLs,
	}
	for _, r := range reports {
		p.RecordPage = cmp.Or(p.RecordPage, r.Records)
	}
	if p.RecordPage == nil {
		return nil, unavailable("The partition has no leader that responds.")
	}

	for _, e := range p.Entries {
		p.Rows = append(p.Rows, recordRow{e, q.TP, q.Whole && e.Offset == q.From})
	}
	p.addSteps(v)
	return p, nil
}

// recreated is the page for a link into a former topic.
func recreated(q *RecordQuery) *failure {
	title := "The records of this link were deleted"
	if q.Whole {
		title = fmt.Sprintf("The record at offset %d was deleted", q.From)
	}
	return &failure{Status: http.StatusGone, Title: title,
		Text: "Its topic was deleted. Another topic has the same name now, and other records at the same offsets."}
}

// addSteps makes the links to the other pages of the partition.
func (p *recordsPage) addSteps(v *visit) {
	v.query.Del("offset")
	v.query.Del("from")
	v.query.Set("topic_id", p.TopicID)

	if p.From > p.Start {
		p.Oldest = v.linkWith("from", p.Start)
		p.Older = v.linkWith("from", max(p.From-cmp.Or(p.Back, pageRows), p.Start))
	}
	if p.Next < p.High {
		p.Newer, p.Newest = v.linkWith("from", p.Next), "?"+v.query.Encode()
	}
}
