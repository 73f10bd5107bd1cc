package broker

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"sekali/internal/front"
)

func withHTTP(c *Config) {
	c.HTTP.Listeners = []Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:0"}}
	c.TxnPartitions, c.OffsetsPartitions, c.Groups.InitialDelayMs = 2, 2, 0
}

var hourWindow = map[string]string{"sekali.dedup.window.ms": "3600000"}

// webClient holds every response, and every request that succeeds, against the node's OpenAPI file.
type webClient struct {
	t    *testing.T
	http *http.Client
	url  string
	spec openAPIFile
}

type webReply struct {
	status int
	header http.Header
	body   string
}

var readOpenAPI = sync.OnceValues(func() (spec openAPIFile, _ error) {
	text, err := os.ReadFile("../web/api/openapi.json")
	err = cmp.Or(err, json.Unmarshal(text, &spec))
	return spec, err
})

// webAt is a client of an HTTP listener. user is "" or "name:password".
func (n *node) webAt(listener int, user string, transport *http.Transport) *webClient {
	n.t.Helper()
	n.t.Cleanup(transport.CloseIdleConnections)
	w := &webClient{t: n.t, http: &http.Client{Transport: transport}, url: n.HTTPURLs()[listener]}
	if user != "" {
		w.url = strings.Replace(w.url, "://", "://"+user+"@", 1)
	}

	var err error
	w.spec, err = readOpenAPI()
	w.must(err)
	return w
}

func (n *node) webClient() *webClient {
	return n.webAt(0, "", &http.Transport{DialContext: dialListener})
}

func (w *webClient) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// open sends "METHOD /path" with headers given as "Name: value".
func (w *webClient) open(line string, body io.Reader, headers ...string) (*http.Response, error) {
	method, path, _ := strings.Cut(line, " ")
	req, err := http.NewRequestWithContext(w.t.Context(), method, w.url+path, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if req.Header.Set(name, value); name == "Host" {
			req.Host = value
		}
	}
	return w.http.Do(req)
}

// do may be called from any goroutine.
func (w *webClient) do(line, body string, headers ...string) webReply {
	w.t.Helper()
	resp, err := w.open(line, strings.NewReader(body), headers...)
	if err != nil {
		w.t.Errorf("%s: %v", line, err)
		return webReply{}
	}
	var text []byte
	if resp.Header.Get("Content-Type") != "text/event-stream" {
		text, err = io.ReadAll(resp.Body)
	}
	if err := errors.Join(err, resp.Body.Close(), w.spec.check(resp, body, text)); err != nil {
		w.t.Errorf("%s: %d %.300s: %v", line, resp.StatusCode, text, err)
	}
	return webReply{resp.StatusCode, resp.Header, string(text)}
}

// want expects a status, and a text in the body.
func (w *webClient) want(status int, text, line, body string, headers ...string) webReply {
	w.t.Helper()
	got := w.do(line, body, headers...)
	if got.status != status || !strings.Contains(got.body, text) {
		w.t.Fatalf("%s %.200s: %d %.600s; want %d %s", line, body, got.status, got.body, status, text)
	}
	return got
}

// insist repeats a request as long as the response says so.
func (w *webClient) insist(line, body string, headers ...string) (got webReply) {
	w.t.Helper()
	eventually(w.t, "a final response to "+line, func() bool {
		got = w.do(line, body, headers...)
		return got.status != http.StatusGatewayTimeout && got.header.Get("Retry-After") == ""
	})
	return got
}

func (r webReply) field(name string) string {
	return regexp.MustCompile(`"` + name + `":"([^"]*)"`).FindStringSubmatch(r.body)[1]
}

func (r webReply) replayed() bool { return r.header.Get("Idempotent-Replayed") == "true" }

// eventStream returns for each call the next event that has data, and at the end "".
func (w *webClient) eventStream(path string, headers ...string) (next func() (id, data string), stop func()) {
	w.t.Helper()
	resp, err := w.open("GET "+path, nil, headers...)
	w.must(err)
	stop = func() { _ = resp.Body.Close() }
	if w.t.Cleanup(stop); resp.StatusCode != http.StatusOK {
		w.t.Fatalf("%s: %s", path, resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	return func() (id, data string) {
		for lines.Scan() {
			switch name, value, _ := strings.Cut(lines.Text(), ": "); name {
			case "id":
				id = value
			case "data":
				return id, value
			}
		}
		return id, ""
	}, stop
}

// valuesOf returns the sorted values of a topic, once no transaction is open in it.
func (n *node) valuesOf(topic string, uncommitted bool) (values []string) {
	n.t.Helper()
	var bounds []front.Bounds
	owner := n.Front().As(front.Owner)
	eventually(n.t, "no open transaction in "+topic, func() bool {
		bounds, _ = owner.Bounds(n.t.Context(), topic)
		return bounds != nil && !slices.ContainsFunc(bounds, func(b front.Bounds) bool { return b.Stable < b.End })
	})
	for p := range int32(len(bounds)) {
		page, err := owner.Read(n.t.Context(), front.Position{Topic: topic, Partition: p},
			front.ReadOptions{Uncommitted: uncommitted})
		if err != nil {
			n.t.Fatal(err)
		}
		for _, r := range page.Records {
			values = append(values, string(r.Value))
		}
	}
	slices.Sort(values)
	return values
}

func (n *node) wantValues(topic string, uncommitted bool, want ...string) {
	n.t.Helper()
	if got := n.valuesOf(topic, uncommitted); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		n.t.Fatalf("%s has %q, want %q", topic, got, want)
	}
}

type openAPIFile map[string]any

// at follows names from a node of the file, and its references.
func (f openAPIFile) at(from any, names ...string) map[string]any {
	node, _ := from.(map[string]any)
	if ref, ok := node["$ref"].(string); ok {
		node = f.at(map[string]any(f), strings.Split(ref, "/")[1:]...)
	}
	if len(names) == 0 {
		return node
	}
	return f.at(node[names[0]], names[1:]...)
}

// route returns the path of the file that matches one of a request.
func (f openAPIFile) route(path string) string {
	for pattern := range f.at(f["paths"]) {
		re := regexp.MustCompile(`\{\w+\}`).ReplaceAllString(pattern, "[^/]+")
		if regexp.MustCompile("^" + re + "$").MatchString(path) {
			return pattern
		}
	}
	return ""
}

func (f openAPIFile) check(resp *http.Response, request string, response []byte) error {
	req := resp.Request
	op := f.at(f["paths"], f.route(req.URL.EscapedPath()), strings.ToLower(req.Method))
	described := f.at(f["components"], "responses", "Problem")
	if resp.StatusCode == http.StatusOK {
		described = f.at(op, "responses", "200")
		schema := f.at(op, "requestBody", "content", req.Header.Get("Content-Type"), "schema")
		if err := f.checkText(schema, []byte(request)); err != nil && request != "" {
			return fmt.Errorf("request: %w", err)
		}
	}
	schema := f.at(described, "content", resp.Header.Get("Content-Type"), "schema")
	if schema["type"] == "string" {
		return nil
	}
	return f.checkText(schema, response)
}

func (f openAPIFile) checkText(schema map[string]any, text []byte) error {
	var v any
	if err := json.Unmarshal(text, &v); err != nil || schema == nil {
		return cmp.Or(err, errors.New("not described"))
	}
	return f.checkValue(schema, v)
}

// checkValue knows the part of JSON Schema that the file uses.
func (f openAPIFile) checkValue(node, v any) error {
	schema, kind := f.at(node), "null"
	var errs []error
	switch v := v.(type) {
	case bool:
		kind = "boolean"
	case string:
		kind = "string"
	case float64:
		if least, ok := schema["minimum"].(float64); !ok || v >= least {
			kind = "integer"
		}
	case []any:
		kind = "array"
		for _, element := range v {
			errs = append(errs, f.checkValue(schema["items"], element))
		}
	case map[string]any:
		kind = "object"
		errs = append(errs, f.checkObject(schema, v))
	}
	if want, ok := schema["type"]; ok && !strings.Contains(fmt.Sprint(want), kind) {
		errs = append(errs, fmt.Errorf("%v is not %v", v, want))
	}
	if list, ok := schema["enum"].([]any); ok && !slices.Contains(list, v) {
		errs = append(errs, fmt.Errorf("%v is not listed", v))
	}
	for _, choice := range []string{"oneOf", "anyOf"} {
		if list, ok := schema[choice].([]any); ok &&
			!slices.ContainsFunc(list, func(one any) bool { return f.checkValue(one, v) == nil }) {
			errs = append(errs, fmt.Errorf("%v has none of the forms", v))
		}
	}
	return errors.Join(errs...)
}

func (f openAPIFile) checkObject(schema, v map[string]any) (err error) {
	required, _ := schema["required"].([]any)
	for _, name := range required {
		if _, ok := v[name.(string)]; !ok {
			return fmt.Errorf("%s is missing", name)
		}
	}
	for name, member := range v {
		described := f.at(schema, "properties", name)
		if described == nil && schema["additionalProperties"] == false {
			return fmt.Errorf("%s is not described", name)
		}
		err = errors.Join(err, f.checkValue(described, member))
	}
	return err
}
