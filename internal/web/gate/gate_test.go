package gate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/clock"
	"sekali/internal/vfs"
	"sekali/meta"
)

type bench struct {
	t        *testing.T
	users    *auth.Store
	addr     string
	open     atomic.Int32
	failures atomic.Int32
	flooded  chan error
}

// start serves /who, which prints the caller, and /flood, which writes until that fails.
func start(t *testing.T, change func(*Config)) *bench {
	t.Helper()
	m, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
	must(t, err)
	b := &bench{t: t, flooded: make(chan error, 1)}
	b.users, err = auth.Open(t.Context(), m)
	must(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	b.addr = ln.Addr().String()
	c := Config{
		Listeners: []Listener{{Name: "L", Ln: ln}}, Hosts: []string{"Pay.example"}, Users: b.users, Clock: clock.Real(),
		Timeout: time.Minute, Warn: func(string, ...any) {}, Served: func(string, int, time.Duration) {},
		LoginFailed: func(bool) { b.failures.Add(1) },
		Admit: func(string, string) (func(), bool) {
			b.open.Add(1)
			return func() { b.open.Add(-1) }, true
		},
		Routes: map[string]http.Handler{
			"/who": http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				c, _ := CallerOf(r.Context())
				fmt.Fprint(w, c)
			}),
			"/flood": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				var err error
				for err == nil {
					_, err = w.Write(make([]byte, 1<<20))
				}
				b.flooded <- err
			}),
		},
	}
	change(&c)
	g := New(c)
	g.Serve()
	t.Cleanup(func() {
		g.Close(context.Background())
		g.Wait()
		must(t, closer.Close())
		if n := b.open.Load(); n != 0 {
			t.Errorf("%d connections are still counted", n)
		}
	})
	return b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// want sends a request to /who with headers given as "Name: value".
func (b *bench) want(status int, text, method, user string, headers ...string) {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+user+b.addr+"/who", nil)
	must(b.t, err)
	req.Close = true
	for _, h := range headers {
		if name, value, _ := strings.Cut(h, ": "); name == "Host" {
			req.Host = value
		} else {
			req.Header.Set(name, value)
		}
	}
	resp, err := http.DefaultClient.Do(req)
	must(b.t, err)
	body, err := io.ReadAll(resp.Body)
	must(b.t, errors.Join(err, resp.Body.Close()))
	if resp.StatusCode != status || !strings.Contains(string(body), text) {
		b.t.Errorf("%s %s%q: %d %s; want %d %s", method, user, headers, resp.StatusCode, body, status, text)
	}
	if h := resp.Header; h.Get("X-Content-Type-Options") != "nosniff" || h.Get("Access-Control-Allow-Origin") != "" ||
		(status == 401) != (h.Get("WWW-Authenticate") != "") {
		b.t.Errorf("%s %q: headers %v", method, headers, h)
	}
}

func TestForeignHost(t *testing.T) {
	b := start(t, func(*Config) {})
	for _, host := range []string{"localhost", "LOCALHOST:80", "127.0.0.1", "[::1]:80", "[::1]", "pay.example.:8080"} {
		b.want(200, "{User:ANONYMOUS 127.0.0.1 L }", "GET", "", "Host: "+host)
	}
	for _, host := range []string{"other.example", "localhost.example", "127.0.0.1.example:80", "x.pay.example"} {
		b.want(403, `"code":"foreign-host"`, "GET", "", "Host: "+host)
	}
	for host, want := range map[string]bool{"localhost:1": true, "a.localhost": true, "[::1]:1": true, "127.0.0.2": true,
		"192.0.2.1": false, "localhost.example": false, "": false} {
		if LoopbackHost(host) != want {
			t.Errorf("LoopbackHost(%q) is not %v", host, want)
		}
	}
}

func TestForeignOrigin(t *testing.T) {
	const json = "Content-Type: application/json"
	b := start(t, func(*Config) {})
	for _, method := range []string{"POST", "PUT"} {
		b.want(200, "", method, "", json)
		b.want(200, "", method, "", json+"; charset=UTF-8", "Origin: http://"+b.addr)
		for _, h := range []string{
			"Origin: http://other.example", "Origin: null", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Site: same-site",
		} {
			b.want(403, `"code":"cross-origin"`, method, "", json, h)
		}
		for _, h := range []string{"Accept: */*", "Content-Type: text/plain", "Content-Type: text/plain; a=application/json",
			"Content-Type: application/x-www-form-urlencoded", json + "; charset=utf-16"} {
			b.want(415, `"code":"unsupported-media-type"`, method, "", h)
		}
		b.want(415, "uncompressed", method, "", json, "Content-Encoding: gzip")
	}
}

func TestRememberedPasswordFollowsTheUser(t *testing.T) {
	b := start(t, func(c *Config) { c.Listeners[0].Passwords = true })
	set := func(password string) {
		change := auth.Change{User: "alice", Mechanism: auth.SHA256}
		if password != "" {
			c, err := auth.NewCredential(auth.SHA256, password, auth.IterationsMin)
			must(t, err)
			change.Credential = &c
		}
		must(t, b.users.Apply(t.Context(), []auth.Change{change}))
	}
	set("first")
	b.want(401, "Basic", "GET", "")
	b.want(200, "User:alice", "GET", "alice:first@")
	b.want(200, "User:alice", "GET", "alice:first@", "Host: any.example")
	b.want(401, "wrong user or password", "GET", "alice:other@")
	b.want(401, "wrong user or password", "GET", "bob:first@")
	set("second")
	b.want(401, "unauthenticated", "GET", "alice:first@")
	b.want(200, "User:alice", "GET", "alice:second@")
	set("")
	b.want(401, "unauthenticated", "GET", "alice:second@")
	if n := b.failures.Load(); n != 4 {
		t.Errorf("%d failed logins counted, want 4", n)
	}
}

func TestStalledClientsAreDisconnected(t *testing.T) {
	b := start(t, func(c *Config) { c.Timeout = 200 * time.Millisecond })
	send := func(text string) net.Conn {
		nc, err := net.Dial("tcp", b.addr)
		must(t, err)
		t.Cleanup(func() { _ = nc.Close() })
		_, err = io.WriteString(nc, text)
		must(t, err)
		return nc
	}
	send("GET /flood HTTP/1.1\r\nHost: localhost\r\n\r\n")
	_, err := io.ReadAll(send("GET /who HTTP/1.1\r\n"))
	must(t, err)
	if err := <-b.flooded; !errors.Is(err, net.ErrClosed) {
		t.Errorf("the write to a client that reads nothing ended with %v", err)
	}
}
