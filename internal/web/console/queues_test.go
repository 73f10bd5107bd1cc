package console

import (
	"context"
	"html"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

// queueBook has one letter and one waiting key, whose reason and key are its text.
type queueBook struct {
	text     string
	takes    time.Duration // to read the letters
	readings int
}

func (b *queueBook) Describe(context.Context, string) (*queueadmin.Queue, error) {
	key := queueadmin.WaitingKey{Topic: "t", Offset: 7, Key: []byte(b.text), Behind: 3, State: "letter", Stalls: true}
	return &queueadmin.Queue{WaitingKeys: []queueadmin.WaitingKey{key}}, nil
}

func (b *queueBook) Letters(ctx context.Context, _ string, _ int) (*queueadmin.Plan, error) {
	b.readings++
	select {
	case <-time.After(b.takes):
		return &queueadmin.Plan{Letters: []queueadmin.Letter{{Topic: "t", Offset: 7, Count: 2, Reason: b.text}}}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func overQueue(book *queueBook, edit func(*Group)) *Console {
	g := Group{ID: "q", Type: share.Type, State: "Empty", Ordered: true, HasSettings: true, LetterTopic: "dlq.q",
		Settings: map[string]string{"share.delivery.count.limit": "10"},
		Offsets:  []Committed{{TP: TP{"t", 0}, Queue: &Backlog{Letters: 1, Held: 3}}}}
	edit(&g)

	c := over(func(*Query) *Report {
		return &Report{Groups: []Group{g}, Logs: []TopicLogs{{"t", []Log{{High: 56}}}}}
	})
	c.cfg.Queues = book
	return c
}

func TestQueuePages(t *testing.T) {
	c := overQueue(&queueBook{text: "secret"}, func(*Group) {})

	wantText(t, shown(t, c, "queues"), "q ordered", "No workers", "1 dead letter", "!Empty")
	wantText(t, shown(t, c, "groups"), "No groups yet")
	for _, page := range []string{"queue?id=q", "group?id=q"} {
		wantText(t, shown(t, c, page), "q No workers", "3 behind their keys", "in dlq.q", "holds up its partition",
			"secret\n3\nt-0 at 7\ndead letter", "t-0 at 7\ndead letter\n2\nsecret", "share.delivery.count.limit10",
			"sekali queue dismiss -b localhost:9092 q", "!paused")
	}
	wantText(t, shown(t, c, "queue?id=q&q=other"), "Nothing contains")

	admin := respond(c.Admin(), request(http.MethodGet, "queue?id=q")).Body.String()
	wantText(t, html.UnescapeString(tags.ReplaceAllString(admin, "")), "t-0 at 7", "shows no reasons", "!secret")

	c = overQueue(&queueBook{}, func(g *Group) { g.Paused = true })
	wantText(t, shown(t, c, "queue?id=q"), "q Paused", "sekali queue resume -b localhost:9092 q")
}

func TestKeysAndReasonsStayText(t *testing.T) {
	c := overQueue(&queueBook{text: hostile[:len(hostile)-1]}, func(g *Group) {
		g.ID, g.LetterTopic, g.Paused, g.Settings = hostile, hostile, true, map[string]string{hostile: hostile}
	})

	page := respond(c.Listener(), request(http.MethodGet, "queue?id="+url.QueryEscape(hostile))).Body.String()
	wantText(t, page, "dead letter", "!<script>", "!<img src=x", "!\u202e", "!\x1b", "!\xff")
}

func TestARefreshDoesNotReadALongLetterTopicAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		book := &queueBook{text: "closed", takes: time.Second}
		c := overQueue(book, func(*Group) {})

		for range 6 {
			wantText(t, shown(t, c, "queue?id=q"), "2\nclosed")
			time.Sleep(3 * time.Second)
		}
		if book.readings != 1 {
			t.Errorf("%d readings", book.readings)
		}

		time.Sleep(3 * time.Second)
		book.takes = time.Hour
		wantText(t, shown(t, c, "queue?id=q"), "could not be read within 5 s", "sekali queue redrive")
	})
}
