package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// httpFlood is many clients that send one request at once, and take only the status of its response.
type httpFlood struct {
	name       string
	clients    int
	line, body string
	status     string // beside 429
	stored     string // records that are written before, until they are 10 MiB of JSON
	settings   []string
}

// TestHTTPFloods measures the peak resident memory of a daemon with default settings.
func TestHTTPFloods(t *testing.T) {
	if os.Getenv("SEKALI_SIZE") != "full" {
		t.Skip("needs SEKALI_SIZE=full")
	}
	const produce, read = "POST /v1/topics/t/records", "GET /v1/topics/t/partitions/0/records?max_bytes="
	body := func(records string) string { return `{"records":[` + records + `]}` }
	headers := func(n int) string { return `{"headers":[` + repeated(n, `{"name":""}`) + `]}` }
	values := func(n, bytes int) string { return repeated(n, `{"value":"`+strings.Repeat("v", bytes)+`"}`) }
	names := make([]string, 750_000)
	for i := range names {
		names[i] = fmt.Sprintf(`"%x":0`, i)
	}
	for _, f := range []httpFlood{
		{"headers", 15, produce, body(headers(690_000)), "413", "", nil},
		{"headers without a right", 15, produce, body(headers(690_000)), "403", "",
			[]string{"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"}},
		{"headers that fit", 15, produce, body(headers(500_000)), "200", "", nil},
		{"headers in a transaction", 15, "POST /v1/writes", writesOf(headers(690_000)), "413", "", nil},
		{"names", 15, produce, body(`{"value":{"json":{` + strings.Join(names, ",") + `}}}`), "413", "", nil},
		{"empty records", 15, "POST /topics/t", body(repeated(2_700_000, "{}")), "200", "", nil},
		{"backlogs", 100, "POST /topics/t", body(values(8000, 1000)), "200", "", nil},
		{"unread pages", 100, read + "8388608", "", "200", values(10_000, 100), nil},
		{"unread headers", 100, read + "1", "", "200", headers(500_000), nil},
	} {
		t.Run(f.name, f.run)
	}
}

func writesOf(records string) string { return `{"writes":[{"topic":"t","records":[` + records + `]}]}` }

func (f httpFlood) run(t *testing.T) {
	n := &clusterNode{t: t, words: append([]string{"serve", "--data", t.TempDir(), "--listen", "127.0.0.1:0",
		"--admin", "none", "--set", httpOn}, f.settings...)}
	n.start()
	n.says(" is ready on ")
	addr := n.httpAddr()
	if f.settings == nil {
		n.addr = regexp.MustCompile(` is ready on ([0-9.:]*[0-9])`).FindStringSubmatch(n.log.String())[1]
		n.run("", "topic", "create", "t", "--partitions", "1")
	}
	for i := 0; f.stored != "" && i*len(f.stored) < 10<<20; i++ {
		if got, err := httpPost(addr, "/v1/writes", fmt.Sprint(i), writesOf(f.stored)); got.status != 200 {
			t.Fatal(got.body, err)
		}
	}
	began, statuses, body := time.Now(), make([]string, f.clients), []byte(f.body)
	var clients sync.WaitGroup
	for i := range statuses {
		clients.Go(func() { statuses[i] = f.send(t, addr, i, body) })
	}
	clients.Wait()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.cmd.Process.Pid))
	ok(t, err)
	peak, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	ok(t, err)
	counts := map[string]int{}
	for _, s := range statuses {
		counts[s]++
	}
	t.Logf("%d MiB, statuses %v within %v", peak>>10, counts, time.Since(began).Round(time.Millisecond))
	if peak>>10 >= 400 || counts[f.status] == 0 || counts[f.status]+counts["429"] != f.clients {
		t.Errorf("want under 400 MiB, and the status %s or 429", f.status)
	}
}

// send leaves its connection open until the test ends.
func (f httpFlood) send(t *testing.T, addr string, client int, body []byte) (status string) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return err.Error()
	}
	t.Cleanup(func() { _ = c.Close() })
	head := fmt.Appendf(nil, "%s HTTP/1.1\r\nHost: %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n", f.line, addr,
		proxyType, len(body))
	if f.line == "POST /v1/writes" {
		head = fmt.Appendf(head, "Idempotency-Key: %d\r\n", client)
	}
	request := net.Buffers{append(head, "\r\n"...), body}
	if _, err = request.WriteTo(c); err == nil {
		_, err = fmt.Fscanf(bufio.NewReader(c), "HTTP/1.1 %s", &status)
	}
	if err != nil {
		return err.Error()
	}
	return status
}
