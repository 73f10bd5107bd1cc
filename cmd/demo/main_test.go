package main

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestCounts(t *testing.T) {
	var out strings.Builder
	d := start(t, &out)
	for range 35 {
		d.pay()
	}
	d.report()
	const want = `producer              payments   retries   records stored   paid twice   payments lost
without-idempotence   35         3         38               3            0
with-idempotence      35         3         35               0            0
`
	if out.String() != want {
		t.Errorf("the counts are\n%swant\n%s", &out, want)
	}

	resp, err := http.Get(d.consoleURL())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	page, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK || !strings.Contains(string(page), "Producers") {
		t.Errorf("the console: %s, %v\n%s", resp.Status, err, page)
	}
}
