package broker

import (
	"log/slog"
	"strconv"
	"testing"
	"time"

	"sekali/internal/front"
	"sekali/internal/node/holes"
	"sekali/internal/web/console"
)

func TestHolesHideNoRecordsAndAreNoLag(t *testing.T) {
	n := start(t, frontConfig)
	ctx, c := frontContext(t), n.Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, frontWindow), nil)
	send := func(from, to int) {
		var ids []string
		for i := from; i < to; i++ {
			ids = append(ids, strconv.Itoa(i))
		}
		frontWant(t, "append", frontAppend(ctx, c, "t", idRecords(ids...)), nil)
	}
	// Records lie at 0 to 99, 200 to 229 and 230 to 259, and the log ends at 1290.
	send(100, 200)
	send(100, 230)
	send(70, 130)
	for range 10 {
		send(100, 200)
	}
	l, want := n.store.Catalog().ByName["t"].Partitions[0], int64(0)
	for to := range int64(1291) {
		if to <= 100 || to > 200 && to <= 260 {
			want = to
		}
		if got := holes.End(l, to/3, to); got != max(want, to/3) {
			t.Fatalf("the records of [%d, %d) end at %d, want %d", to/3, to, got, want)
		}
	}
	if p := console.ReadRecords(l, l.Read, &console.RecordQuery{From: -1}); len(p.Entries) != 50 || p.From != 211 ||
		p.Next != 1290 || p.From-p.Back != 62 {
		t.Errorf("the newest page has %d entries from %d to %d, and goes back %d", len(p.Entries), p.From, p.Next, p.Back)
	}
	n.page("records?topic=t&offset=62").has("Value and headers 62 ", " 210 ", "! 211 ")
	for group, offset := range map[string]int64{"done": 260, "behind": 253} {
		frontWant(t, "commit", c.Commit(ctx, group, []front.Position{offsetIn("t", offset)}), nil)
	}
	n.page("groups").has("done Empty classic 0 1 0", "behind Empty classic 0 1 7")
	eventually(t, "the lag in the metrics", func() bool {
		got := scrape(t, n.metrics)
		return got[`sekali_group_lag{group="behind"}`] == 7 && got["sekali_groups_behind"] == 1
	})
}

func TestDeletionByRetentionIsLogged(t *testing.T) {
	t.Parallel()
	var log transcript
	n := start(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	ctx, c := frontContext(t), n.Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, map[string]string{"retention.ms": "100"}), nil)
	old := front.Record{Time: time.UnixMilli(1_790_000_000)}
	frontWant(t, "append", frontAppend(ctx, c, "t", []front.Record{old, old}), nil)
	eventually(t, "the log line", func() bool {
		return log.has(`"records deleted by retention" topic=t partition=0 first_offset=0 last_offset=1 ` +
			"newest_timestamp=1970-01-21")
	})
}
