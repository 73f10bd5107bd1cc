package main

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/share"
	"sekali/internal/tier/tierstatus"
	"sekali/sekalitest"
)

// webShows sends "METHOD PATH", and expects want in the status and the text of the response, without markup.
func webShows(t *testing.T, b *sekalitest.Broker, want, route, body string) {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(t.Context(), method, b.URL()+path, strings.NewReader(body))
	ok(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	ok(t, err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	ok(t, err)
	words := strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(string(text), " "))
	if got := resp.Status + " " + strings.Join(words, " "); !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("%s %s: %s, want %s", route, body, got, want)
	}
}

func TestAQueueIsNamedAsOne(t *testing.T) {
	b, ctx := sekalitest.Start(t, sekalitest.Topic("t", 1)), t.Context()
	x := toolsOf(t, b)
	x.feeds("a\n", exitOK, "produce t")
	db := x.connect()
	job := takeOne(t, db)
	if at, err := db.Committed(ctx, "q", "t"); err != nil || len(at) != 1 || at[0].Offset != -1 {
		t.Errorf("Committed: %v, %v; want the offset -1, as in 0.3.0", at, err)
	}
	webShows(t, b, `^200.*"offset":0}]}`, "GET /v1/groups/q/offsets?topic=t", "")
	webShows(t, b, `^200.*"offsets":\[]}`, "GET /v1/groups/q/offsets", "")
	webShows(t, b, `^200.*"offset":-1}]}`, "GET /v1/groups/other/offsets?topic=t", "")
	err := db.Process(ctx, "q", "t", sekali.ProcessOptions{},
		func(context.Context, *sekali.Tx, []sekali.Stored) error { return nil })
	if !strings.Contains(err.Error(), "it is a queue") {
		t.Errorf("Process: %v", err)
	}
	w, err := db.Writer(ctx, "w")
	ok(t, err)
	ok(t, w.Transact(ctx, func(tx *sekali.Tx) error {
		defer webShows(t, b, "Transactional acknowledgements of queue q in __consumer_offsets",
			"GET /console/transactions", "")
		return tx.Accept(ctx, job.Receipt)
	}))
}

func TestConfigureQueueWarnsOfItsDeadLetterTopic(t *testing.T) {
	var log strings.Builder
	db, err := sekali.Connect(t.Context(), sekalitest.Start(t, sekalitest.Nodes(3)).Addrs()[2:],
		sekali.ConnectOptions{Log: slog.New(slog.NewTextHandler(&log, nil))})
	ok(t, err)
	ok(t, db.ConfigureQueue(t.Context(), "q", map[string]string{share.DeadTopicSetting: "failed"}))
	if ok(t, db.Close()); !strings.Contains(log.String(), "must begin with") {
		t.Errorf("the log is %q", &log)
	}
}

func TestEmptyClientFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	ok(t, os.WriteFile(file, []byte("# nothing\n"), 0o600))
	toolsOf(t, sekalitest.Start(t)).feeds("", exitOK, "topic list --command-config "+file, file, "has no settings")
}

func TestTopicListShowsTheBucket(t *testing.T) {
	s := newTieredSite(t)
	x := s.begin()
	s.uploaded(x)
	if got := read[[]listedTopic](x, "topic", "list", "--wide")[0]; got.RemoteBytes == nil || *got.RemoteBytes <= 0 {
		t.Errorf("listed %+v", got)
	}
	x.d.stop(t)
}

func TestConsumeReportsAGroupWithoutCoordinator(t *testing.T) {
	for _, keys := range [][]kmsg.Key{{kmsg.FindCoordinator}, {kmsg.JoinGroup, kmsg.OffsetFetch}} {
		t.Run(keys[0].Name(), func(t *testing.T) {
			t.Parallel()
			b := sekalitest.Start(t, sekalitest.Topic("t", 1))
			for _, key := range keys {
				b.Inject(sekalitest.Rule{Request: key, Times: -1, Do: sekalitest.Refuse(kerr.CoordinatorNotAvailable.Code)})
			}
			toolsOf(t, b).feeds("", exitFailed, "consume t -g g -e --timeout 1s", "has no coordinator")
		})
	}
}

func TestATopicOfASilentNodeHasNoKnownSizeInTheBucket(t *testing.T) {
	s := tierstatus.Merge(map[int32]*tierstatus.Node{1: {}, 2: {}}, map[int32]error{3: os.ErrDeadlineExceeded})
	if silent, whole := remoteSizes(s, 3)("t"), remoteSizes(s, 2)("t"); silent != -1 || whole != 0 {
		t.Errorf("%d bytes with a silent node, and %d without", silent, whole)
	}
}
