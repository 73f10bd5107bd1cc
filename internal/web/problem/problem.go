// Package problem is the error response of the HTTP listeners: application/problem+json (RFC 9457) with a stable code.
package problem

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// detailMax bounds a detail, which may quote what a client sent.
const detailMax = 1024

// Problem is a rejected request. Programs go by Code; Detail names cause and next step for people.
type Problem struct {
	Status int
	Code   string
	Detail string
	Retry  bool           // the same request may succeed in a second
	Extra  map[string]any // further members

	RetryAfter time.Duration // with Retry, if it is longer than a second
	Cause      error         // if any; it is not sent
}

// New returns a problem whose detail is formatted as by fmt.Sprintf.
func New(status int, code, format string, args ...any) *Problem {
	detail := fmt.Sprintf(format, args...)
	if len(detail) > detailMax {
		detail = detail[:detailMax] + "..."
	}
	retry := status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
	return &Problem{Status: status, Code: code, Detail: detail, Retry: retry}
}

// Error returns the detail.
func (p *Problem) Error() string { return p.Detail }

// With adds a member and returns p.
func (p *Problem) With(name string, value any) *Problem {
	if p.Extra == nil {
		p.Extra = map[string]any{}
	}
	p.Extra[name] = value
	return p
}

// JSON returns the problem as one line, without a line feed.
func (p *Problem) JSON() []byte {
	// Members are numbers, text and JSON of this program, so encoding cannot fail.
	b, _ := json.Marshal(struct {
		Status int            `json:"status"`
		Code   string         `json:"code"`
		Title  string         `json:"title"`
		Detail string         `json:"detail"`
		Extra  map[string]any `json:",embed"` //nolint:staticcheck // the linter does not know this option yet
	}{p.Status, p.Code, http.StatusText(p.Status), p.Detail, p.Extra},
		jsontext.AllowInvalidUTF8(true), json.Deterministic(true))
	return b
}

// Write sends the problem as the response.
func (p *Problem) Write(w http.ResponseWriter) {
	text := append(p.JSON(), '\n')
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set("Content-Length", strconv.Itoa(len(text))) // complete when flushed, while the request still arrives
	if p.Retry {
		w.Header().Set("Retry-After", strconv.FormatInt(int64(max((p.RetryAfter+time.Second-1)/time.Second, 1)), 10))
	}

	w.WriteHeader(p.Status)
	_, _ = w.Write(text) // the client may be gone
}
