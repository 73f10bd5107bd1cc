package broker

import (
	"strings"
	"testing"

	"sekali/internal/vfs"
)

const (
	sameKey = "with the same Idempotency-Key"
	sameIDs = "keep the same ids"
)

func TestHTTPFailedRepeatDoesNotDenyTheOriginal(t *testing.T) {
	fs := vfs.NewMem()
	n := startNodeOn(t, fs, withHTTP)
	n.topic("t", 2, hourWindow)
	n.topic("out", 2, nil)
	n.topic("filler", 1, hourWindow)
	w := n.webClient()
	requests := []struct {
		line, body, advice string
		headers            []string
	}{
		{produceT, "{" + twoPartitions(1) + "}", sameKey, []string{keyed("k")}},
		{produceT, `{"records": [{"id": "i", "value": "v"}]}`, sameIDs, nil},
		{proxyT, `{"records": [{"value": 7}]}`, sameKey, []string{keyed("l"), proxyAsJSON}},
		{postWrites, booking(1, -1), sameKey, []string{keyed("m")}},
	}
	for _, r := range requests {
		w.want(200, "", r.line, r.body, r.headers...)
	}
	fs.SetCapacity(fs.Used())
	for _, r := range requests {
		var got webReply
		eventually(t, "the end of the space that a log has taken ahead", func() bool {
			got = w.do(r.line, r.body, r.headers...)
			return got.status != 200
		})
		if got.status != 507 || !strings.Contains(got.body, r.advice) ||
			strings.Contains(got.body, sameKey) && strings.Contains(got.body, sameIDs) {
			t.Errorf("%s: %d %s", r.line, got.status, got.body)
		}
	}
	large := "{" + sizedRecords(1, 900<<10) + "}"
	var got webReply
	eventually(t, "the end of the space that logs have given back", func() bool {
		got = w.do("POST /v1/topics/filler/records", large)
		return got.status != 200
	})
	if got.status != 507 || !strings.Contains(got.body, `disk is full"`) || strings.Contains(got.body, "the same") {
		t.Errorf("without a key or ids: %d %s", got.status, got.body)
	}
	fs.SetCapacity(1 << 40)
	for _, r := range requests {
		eventually(t, "a replay", func() bool { return w.do(r.line, r.body, r.headers...).status == 200 })
	}
	n.wantValues("t", true, "a1", "b1", "v", "7")
	n.wantValues("out", false, "a1", "b1")
}

func TestHTTPRejectionsAdviseTheSameKey(t *testing.T) {
	n, w := startWeb(t)
	n.topic("plain", 1, nil)
	w.want(409, sameKey, "POST /v1/topics/plain/records", oneRecord, keyed("k"))
	w.want(409, sameIDs, "POST /v1/topics/plain/records", `{"records": [{"id": "i"}]}`)

	// A compacted topic rejects the record without a key, after the other is stored.
	n.topic("t", 2, map[string]string{"sekali.dedup.window.ms": "3600000", "cleanup.policy": "compact"})
	const body = `{"records": [{"partition": 0, "key": 1, "value": 1}, {"partition": 1}]}`
	w.want(200, sameKey, proxyT, body, proxyAsJSON, keyed("k"))
	if got := w.want(422, "a new key", proxyT, body+" ", proxyAsJSON, keyed("k")); strings.Contains(got.body, sameKey) {
		t.Errorf("a conflict is final: %s", got.body)
	}
}
