package console

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/front/search"
)

// searchWait bounds one page of a search, with its waits for leaders and quotas.
const searchWait = 30 * time.Second

var stateKinds = map[search.State]Kind{
	search.None: Plain, search.Committed: InCommitted, search.Aborted: InAborted, search.Open: InOpen,
}

type findPage struct {
	search.Status
	Topic     string
	Form      url.Values
	Problem   string // why nothing was searched
	Began     bool
	Tail      bool
	Throttled time.Duration
	Rows      []recordRow
	Next      string // the link that goes on
}

// find shows the search form and one page of hits. The link to the next page holds all the state of the search.
func (v *visit) find() (any, *failure) {
	p := &findPage{Topic: v.query.Get("topic"), Form: shownForm(v.query), Tail: v.query.Get("do") == "tail"}
	if !v.private {
		v.cfg.Audit.DeniedAccess(v.actor, "unauthenticated")
		return nil, errAdminSearch
	}
	if !v.may(auth.Read, auth.Topic, p.Topic) {
		return nil, v.denied(auth.Read, auth.Topic, p.Topic)
	}

	v.title = "Find in " + p.Topic
	if !v.query.Has("do") {
		return p, nil
	}

	terms, err := literalTerms(v.query)
	if err != nil {
		p.Problem = err.Error()
		return p, nil
	}
	q, err := search.ParseQuery(p.Topic, terms, time.UnixMilli(v.cfg.Clock.Wall()))
	q.Follow = p.Tail
	if p.Tail && q.From.Kind == search.Unbounded {
		q.From.Kind = search.AtEnd
	}
	if err == nil {
		err = v.searchPage(q, p)
	}
	if err != nil {
		p.Problem = err.Error()
	}
	return p, nil
}

var errAdminSearch = &failure{Status: http.StatusForbidden, Title: "No search on the admin port",
	Text: "It shows no keys, values or headers. Open `/console` on an HTTP listener, such as `--http 127.0.0.1:8080`."}

func (v *visit) searchConfig() search.Config {
	c := v.cfg.Search(v.who)
	c.Clock, c.Patience = v.cfg.Clock, nodeWait
	return c
}

func (v *visit) searchPage(q search.Query, p *findPage) error {
	ctx, cancel := context.WithTimeout(v.ctx, searchWait)
	defer cancel()

	c := v.searchConfig()
	s, err := search.Start(ctx, c, q)
	if err == nil && q.Follow {
		err = s.Extend(ctx)
	}

	p.Throttled = c.Throttled()
	if err == nil && p.Throttled == 0 {
		r := pageReader{RecordPage: &RecordPage{}, content: true}
		err = s.Page(ctx, func(h *search.Hit) bool {
			r.add(Entry{Kind: stateKinds[h.State], Offset: h.Offset, Time: h.Time, PID: h.ProducerID}, &h.Record)
			p.Rows = append(p.Rows, recordRow{Entry: r.Entries[len(p.Rows)], TP: TP{p.Topic, h.Partition}})
			return len(p.Rows) < pageRows
		})
	}
	if err != nil {
		return err
	}

	p.Began = true
	p.Status = s.Status()
	if p.Tail || !p.Complete {
		next := maps.Clone(v.query)
		next.Set("cursor", s.Cursor())
		p.Next = "?" + next.Encode()
	}
	return nil
}

// jump replaces an offset by that of the parameter "time", if there is one.
func (v *visit) jump(tp TP, offset int64) (int64, *failure) {
	given := strings.TrimSpace(v.query.Get("time"))
	v.query.Del("time")
	if given == "" {
		return offset, nil
	}
	if !v.private {
		v.cfg.Audit.DeniedAccess(v.actor, "unauthenticated")
		return 0, errAdminSearch
	}

	at, err := search.ParseBound(given, time.UnixMilli(v.cfg.Clock.Wall()))
	if err != nil || at.Kind != search.AtTime {
		return 0, &failure{Status: http.StatusBadRequest, Title: "Not a valid time",
			Text: "Give a time in UTC such as `2026-01-31 12:00`, a time ago such as `-1h`, or `@` and milliseconds."}
	}

	ctx, cancel := context.WithTimeout(v.ctx, 2*nodeWait)
	defer cancel()
	offset, err = search.OffsetAt(ctx, v.searchConfig(), tp.Topic, tp.Partition, at)
	switch {
	case errors.Is(err, search.ErrNoTopic):
		return 0, notFound("No such partition", "Choose one from the list of topics.")
	case err != nil:
		return 0, unavailable("The time could not be looked up in the partition: " + err.Error())
	}
	v.query.Del("offset")
	return offset, nil
}
