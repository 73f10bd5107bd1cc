package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/front/search"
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
	if !c.May(c.actor, auth.Read, auth.Topic, q.Topic) {
		return searchProblem(search.ErrDenied)
	}

	memory := lease{pool: c.pages}
	defer memory.release()
	s, text, err := c.searchPage(q, int(limit), &memory, searchMemory)
	if err != nil {
		return err
	}
	memory.shrink(cap(text))

	status := s.Status()
	text = append(text, "],"...)
	if !status.Complete {
		text = append(appendText(append(text, `"cursor":`...), s.Cursor()), ',')
	}
	fields, err := json.Marshal(status, jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return err
	}

	// The fields of the status continue the object, so their opening brace is left out.
	return c.send(append(append(text, fields[1:]...), '\n'))
}

// searchPage returns the text of a page up to its last hit. If a large hit needs more memory than is free, it gives up
// what it holds, waits for enough and begins again.
func (c *call) searchPage(q search.Query, limit int, memory *lease, need int) (*search.Search, []byte, error) {
	memory.release()
	if err := memory.acquire(c.ctx, need, readPatience); err != nil {
		return nil, nil, err
	}

	s, err := search.Start(c.ctx, search.Config{Brokers: c.as, Clock: c.Clock, Patience: min(searchPatience, c.Timeout/4),
		Throttled: func() time.Duration { return c.as.Throttled(front.Reads) }}, q)
	if err != nil {
		return nil, nil, searchProblem(err)
	}

	text := []byte(`{"records":[`)
	hits, fits := 0, true
	err = s.Page(c.ctx, func(h *search.Hit) bool {
		r := recordOfHit(h, s.IDHeader())
		if n := searchMemory - readPiece + pageMemory(&front.Page{Records: []front.Stored{r}}); n > need {
			need = n
			fits = memory.tryGrow(n)
			if !fits {
				return false
			}
		}
		text = appendHit(comma(text, hits), &r, h.State)
		hits++
		return hits < limit && len(text) < min(readPiece, c.ReadBytes)
	})

	switch {
	case err != nil:
		return nil, nil, searchProblem(err)
	case !fits:
		return c.searchPage(q, limit, memory, need)
	}
	return s, text, nil
}

// recordOfHit shares the hit's bytes.
func recordOfHit(h *search.Hit, idHeader string) front.Stored {
	r := front.Stored{At: front.Position{Partition: h.Partition, Offset: h.Offset}}
	r.Key, r.Value = h.Key, h.Value
	if h.Time >= 0 {
		r.Time = time.UnixMilli(h.Time)
	}

	for _, header := range h.Headers {
		if idHeader != "" && header.Key == idHeader && r.ID == "" && len(header.Value) > 0 {
			r.ID = string(header.Value)
		} else {
			r.Headers = append(r.Headers, front.Header{Name: header.Key, Value: header.Value})
		}
	}
	return r
}

// appendHit writes a record as a read does, with one more field.
func appendHit(b []byte, r *front.Stored, state search.State) []byte {
	b = appendRecord(b, r)
	return append(appendText(append(b[:len(b)-1], `,"transaction":`...), string(state)), '}')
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
