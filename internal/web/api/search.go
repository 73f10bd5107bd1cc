package api

import (
	"errors"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"sekali/auth"
	"sekali/internal/front"
	"sekali/internal/search"
)

const (
	searchHitsDefault, searchHitsMax = 100, 10_000
	// searchPatience is how long a page of a search waits for a leader.
	searchPatience = 2 * time.Second
	// searchMemory is for a Fetch, another that looks for a marker, and the text of the hits.
	searchMemory = 2*search.FetchBytes + 2*readPiece
)

var searchGet = operation{run: (*call).search, class: front.Reads,
	query: []string{"key", "id", "header", "text", "grep", "from", "until", "partitions", "limit", "cursor"}}

// search responds with one page of a search. The cursor holds all its state, so a client cancels by not asking again.
func (c *call) search() error {
	q, err := search.ParseQuery(c.r.PathValue("topic"), c.query, time.UnixMilli(c.Clock.Wall()))
	if err != nil {
		return invalid("%v", err)
	}
	limit, err := c.number("limit", searchHitsDefault, 1, searchHitsMax)
	if err != nil {
		return err
	}
	if !c.May(c.who, auth.Read, auth.Topic, q.Topic) {
		return searchProblem(search.ErrDenied)
	}
	memory := lease{pool: c.pages}
	defer memory.release()
	if err := memory.acquire(c.ctx, searchMemory, readPatience); err != nil {
		return err
	}
	s, err := search.Start(c.ctx, search.Config{Brokers: c.as, Clock: c.Clock, Patience: min(searchPatience, c.Timeout/4),
		Throttled: func() time.Duration { return c.as.Throttled(front.Reads) }}, q)
	if err != nil {
		return searchProblem(err)
	}
	text, hits := []byte(`{"records":[`), 0
	err = s.Page(c.ctx, func(h *search.Hit) bool {
		text, hits = appendHit(comma(text, hits), h, s.IDHeader()), hits+1
		return hits < int(limit) && len(text) < min(readPiece, c.ReadBytes)
	})
	if err != nil {
		return searchProblem(err)
	}
	if int64(len(text)) > memory.bytes && !memory.tryGrow(len(text)) {
		return errBusy()
	}
	memory.shrink(cap(text))
	status := s.Status()
	if text = append(text, "],"...); !status.Complete {
		text = append(appendText(append(text, `"cursor":`...), s.Cursor()), ',')
	}
	fields, err := json.Marshal(status, jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return err
	}
	return c.send(append(append(text, fields[1:]...), '\n'))
}

// appendHit writes a record as a read does, with one more field.
func appendHit(b []byte, h *search.Hit, idHeader string) []byte {
	r := front.Stored{At: front.Position{Partition: h.Partition, Offset: h.Offset}}
	if r.Key, r.Value = h.Key, h.Value; h.Time >= 0 {
		r.Time = time.UnixMilli(h.Time)
	}
	for _, header := range h.Headers {
		if idHeader != "" && header.Key == idHeader && r.ID == "" && len(header.Value) > 0 {
			r.ID = string(header.Value)
		} else {
			r.Headers = append(r.Headers, front.Header{Name: header.Key, Value: header.Value})
		}
	}
	b = appendRecord(b, &r)
	return append(appendText(append(b[:len(b)-1], `,"transaction":`...), string(h.State)), '}')
}

func searchProblem(err error) error {
	for cause, kind := range map[error]error{
		search.ErrInvalid: front.ErrInvalid, search.ErrDenied: front.ErrDenied,
		search.ErrNoTopic: front.ErrNotFound, search.ErrRecreated: front.ErrRecreated,
	} {
		if errors.Is(err, cause) {
			return newProblem(kind, "%v", err)
		}
	}
	return newProblem(front.ErrUnavailable, "nothing was searched; send the request again: %v", err)
}
