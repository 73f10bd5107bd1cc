package main

import (
	"net/http"
	"strings"
	"testing"

	"sekali/sekalitest"
)

func TestForgottenValueDeletesNoKey(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("plain", 1))
	x := toolsOf(t, b)
	x.must(strings.Fields("topic create users -p 1 --set cleanup.policy=compact")...)
	const gold, forgotten, null = `{"key":"ana","value":"gold"}`, `{"key":"ana"}`, `{"key":"ana","value":null}`

	x.feeds(gold+"\n"+forgotten+"\n"+gold+"\n", exitFailed, "produce users --json", "line 2", `"value": null`)
	webShows(t, b, `^422.*record 1 has no .*null`, "POST /v1/topics/users/records", `{"records":[`+gold+","+forgotten+`]}`)
	for _, c := range []struct{ path, kind, body string }{
		{"/v1/writes", "application/json", `{"writes":[{"topic":"users","records":[` + forgotten + `]}]}`},
		{"/topics/users", "application/vnd.kafka.json.v2+json", `{"records":[` + forgotten + `]}`},
	} {
		if status := post(t, b.URL()+c.path, c.kind, c.body); status != http.StatusUnprocessableEntity {
			t.Errorf("%s: status %d, want 422", c.path, status)
		}
	}
	x.prints("consume users -e --format %o:%v\\n", "0:gold")

	x.feeds(null+"\n", exitOK, "produce users --json")
	webShows(t, b, "^200", "POST /v1/topics/users/records", `{"records":[`+null+`]}`)
	webShows(t, b, "^200", "POST /v1/topics/users/record?key=ana", "")
	webShows(t, b, `"value":null.*"value":null.*"value":""`, "GET /v1/topics/users/partitions/0/records?offset=1", "")

	printed := x.must("consume", "users", "-e", "--json")
	if n := strings.Count(printed, `"key":"ana","value":null}`); n != 2 {
		t.Errorf("%d tombstones with a null, want 2: %s", n, printed)
	}
	x.feeds(printed, exitOK, "produce users --json")

	x.feeds(forgotten+"\n", exitOK, "produce plain --json")
	webShows(t, b, "^200", "POST /v1/topics/plain/records", `{"records":[`+forgotten+`]}`)
}

// post sends a request with an idempotency key if its route needs one, and returns the status.
func post(t *testing.T, url, contentType, body string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	ok(t, err)
	req.Header.Set("Content-Type", contentType)
	if strings.HasSuffix(url, "/v1/writes") {
		req.Header.Set("Idempotency-Key", "k")
	}

	resp, err := http.DefaultClient.Do(req)
	ok(t, err)
	ok(t, resp.Body.Close())
	return resp.StatusCode
}

func TestHTTPTellsADroppedConflictFromADuplicate(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t)
	toolsOf(t, b).must(strings.Fields("topic create t -p 1 --dedup 1h --set sekali.dedup.on.conflict=drop")...)

	const route = "POST /v1/topics/t/records"
	webShows(t, b, `"duplicate":false}`, route, `{"records":[{"id":"p1","value":"250"}]}`)
	webShows(t, b, `"duplicate":true}`, route, `{"records":[{"id":"p1","value":"250"}]}`)
	webShows(t, b, `"offset":0,"duplicate":true,"conflict":true}`, route, `{"records":[{"id":"p1","value":"999"}]}`)
}
