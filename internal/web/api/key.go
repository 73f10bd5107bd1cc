package api

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"sekali/internal/front"
	"sekali/internal/storage/idmap"
	"sekali/internal/web/problem"
)

const (
	keyHeader      = "Idempotency-Key"
	replayedHeader = "Idempotent-Replayed"
	keyBytesMax    = 255
)

// requestKey is an Idempotency-Key as it is stored. Both hashes outlive a restart, so their inputs must never change.
type requestKey struct {
	id     string         // of principal and key
	digest []front.Header // of path, parameters and body: part of a record's content, so that another request conflicts
}

// key returns nil for a request without one.
func (c *call) key() (*requestKey, error) {
	values := c.r.Header.Values(keyHeader)
	if len(values) == 0 {
		return nil, nil
	}
	text, ok := unquoteKey(values[0])
	if !ok || len(values) > 1 {
		return nil, invalid("send one %s of 1 to %d printable ASCII characters, such as a UUID", keyHeader, keyBytesMax)
	}

	target := c.r.URL.Path
	if len(c.query) > 0 {
		target += "?" + c.query.Encode()
	}
	return &requestKey{
		id:     hashPair(c.who.Name, []byte(text))[:32],
		digest: []front.Header{{Name: idmap.RequestHeader, Value: []byte(hashPair(target, c.body))}},
	}, nil
}

func (k *requestKey) recordID(i int) string { return k.id + "/" + strconv.Itoa(i) }

// mark gives record i of the request its id and the digest.
func (k *requestKey) mark(r *front.Record, i int) {
	r.ID = k.recordID(i)
	if r.Headers == nil {
		r.Headers = k.digest
	} else {
		r.Headers = append(r.Headers, k.digest...)
	}
}

// explain turns an error about message ids into one about the key. Both may be nil.
func (k *requestKey) explain(err error, topic string) error {
	switch {
	case k == nil:
	case errors.Is(err, front.ErrDedupOff):
		return newProblem(front.ErrDedupOff,
			"an %s needs sekali.dedup.window.ms on topic %q; set it, or use /v1/writes", keyHeader, topic)
	case errors.Is(err, front.ErrConflict):
		return keyReused()
	}
	return err
}

// keyAdvice keeps a client that has lost a response from taking the failure of its repeat for "not stored".
const keyAdvice = "; this tells nothing of earlier attempts: if one may be stored, repeat the request unchanged with " +
	"the same " + keyHeader

// writeProblem is problemOf for a route that takes an Idempotency-Key. It adds keyAdvice, unless the problem follows
// from a lookup of the key or already calls the outcome unknown.
func (c *call) writeProblem(err error) *problem.Problem {
	p := *problemOf(err)
	if _, keyed := unquoteKey(c.r.Header.Get(keyHeader)); keyed && p.Code != kinds[front.ErrConflict].code &&
		p.Status != http.StatusPreconditionFailed && p.Status != http.StatusGatewayTimeout {
		p.Detail = strings.Replace(p.Detail, front.IDsAdvice, "", 1) + keyAdvice
	}
	return &p
}

// hashPair is SHA-256 in base64. The length keeps the two parts apart.
func hashPair(first string, second []byte) string {
	h := sha256.New()
	fmt.Fprintf(h, "%d:%s", len(first), first)
	_, _ = h.Write(second) // never fails
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

// unquoteKey takes a string of a structured field (RFC 9651), or bare text.
func unquoteKey(v string) (string, bool) {
	if strings.ContainsFunc(v, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", false
	}

	if rest, quoted := strings.CutPrefix(v, `"`); quoted {
		var key []byte
		for ; rest != `"`; rest = rest[1:] {
			if strings.HasPrefix(rest, `\"`) || strings.HasPrefix(rest, `\\`) {
				rest = rest[1:]
			} else if rest == "" || rest[0] == '"' || rest[0] == '\\' {
				return "", false
			}
			key = append(key, rest[0])
		}
		v = string(key)
	}
	return v, v != "" && len(v) <= keyBytesMax
}
