package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

const (
	httpOn    = "sekali.http.listeners=127.0.0.1:0"
	proxyType = "application/vnd.kafka.json.v2+json"
)

func (n *clusterNode) httpAddr() string {
	n.says("http listening")
	return regexp.MustCompile(`http listening.* url=http://([0-9.:]+)`).FindStringSubmatch(n.log.String())[1]
}

type httpReply struct {
	status int
	header http.Header
	body   string
}

// httpPost sends a body, with an Idempotency-Key unless key is empty.
func httpPost(addr, path, key, body string) (httpReply, error) {
	req, err := http.NewRequest(http.MethodPost, "http://"+addr+path, strings.NewReader(body))
	if err != nil {
		return httpReply{}, err
	}
	if req.Header.Set("Content-Type", proxyType); key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return httpReply{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	return httpReply{resp.StatusCode, resp.Header, string(text)}, err
}

func repeated(n int, element string) string { return strings.Repeat(element+",", n-1) + element }

const (
	escapedKeys = `{"key": "Jos\u00e9", "value": 1}, {"key": "a\u0026b", "value": 2}, {"key": "😀", "value": 3}`
	plainKey    = `{"key": "k", "value": "v"},`
	keyless     = `{"value": "v"}`
)

// keyedRequests are those that a2ef75b places or spells in another way. The topics are named after their scope.
var keyedRequests = []struct{ path, records string }{
	{"/v1/topics/topic/records", repeated(6, keyless)},
	{"/v1/topics/topic/records", plainKey + repeated(6, keyless)},
	{"/v1/topics/topic/records", repeated(50, keyless)}, // too large for one batch
	{"/topics/topic", repeated(50, keyless)},
	{"/topics/topic", repeated(50, `{"value": "\u00e9"}`)},
	{"/topics/topic", escapedKeys},
	{"/topics/topic", plainKey + escapedKeys},
	{"/topics/topic", `{"key": "` + strings.Repeat("😀", 500) + `", "value": 1}`}, // too large once it is escaped
	{"/topics/partition", escapedKeys},
	{"/topics/partition", plainKey + escapedKeys},
	{"/topics/partition", `{"key": "k", "value": "\u00e9"}, {"key": 1.50, "value": 2}`},
}

func (c *sampleCluster) createScopes() {
	for _, scope := range []string{"topic", "partition"} {
		c.tools().must("topic", "create", scope, "--partitions", "5", "--dedup", "30d",
			"--set", "sekali.dedup.scope="+scope, "--set", "max.message.bytes=4000")
	}
}

// sendKeyed sends keyedRequests with the keys of a round, and returns where their records are.
func (n *clusterNode) sendKeyed(round string) (places string) {
	n.t.Helper()
	for i, r := range keyedRequests {
		var got httpReply
		until(n.t, func() (err error) {
			got, err = httpPost(n.httpAddr(), r.path, fmt.Sprint(round, i), `{"records": [`+r.records+`]}`)
			if got.status > 500 || got.header.Get("Retry-After") != "" || strings.Contains(got.body, ":50003") {
				err = fmt.Errorf("request %d: %s", i, got.body)
			}
			return err
		})
		if got.status != 200 || strings.Contains(got.body, `"offset":null`) {
			n.t.Fatalf("request %d: %s", i, got.body)
		}
		places += strings.NewReplacer("true", "", "false", "").Replace(got.body)
	}
	return places
}

func (n *clusterNode) repeatKeyed(round, want string) {
	n.t.Helper()
	if got := n.sendKeyed(round); got != want {
		n.t.Errorf("the repeat of round %s gives\n%s\nwant\n%s", round, got, want)
	}
}

func (c *sampleCluster) wantKeyedOnce() {
	c.t.Helper()
	want := 0
	for _, r := range keyedRequests {
		want += strings.Count(r.records, `"value"`)
	}
	x := c.tools()
	if got := strings.Count(x.must("consume", "topic", "-e")+x.must("consume", "partition", "-e"), "\n"); got != want {
		c.t.Errorf("%d records are stored, want %d", got, want)
	}
}

// TestHTTPRepeatsAfterAnUpgrade repeats requests that a2ef75b has stored. No id expires in the first five minutes after
// a start, however old the sample is.
func TestHTTPRepeatsAfterAnUpgrade(t *testing.T) {
	const sample = "testdata/a2ef75b-http.tar.gz"
	if *writeReleaseSamples != "" {
		home := t.TempDir()
		c := portsUpTo040.start(t, home, 1, *writeReleaseSamples, httpOn, "sekali.wal.bytes=2MiB")
		c.createScopes()
		ok(t, os.WriteFile(filepath.Join(home, "responses"), []byte(c.nodes[0].sendKeyed("a")), 0o600))
		c.nodes[0].signal(syscall.SIGTERM)
		ok(t, pack(home, sample))
	}
	home := t.TempDir()
	ok(t, unpack(sample, home))
	want, err := os.ReadFile(filepath.Join(home, "responses"))
	ok(t, err)
	c := portsUpTo040.start(t, home, 1, "", httpOn, "sekali.wal.bytes=2MiB")
	c.nodes[0].repeatKeyed("a", string(want))
	c.wantKeyedOnce()
}
