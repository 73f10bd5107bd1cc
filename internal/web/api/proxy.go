package api

import (
	"mime"
	"net/http"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"sekali/internal/front"
	"sekali/internal/web/problem"
)

// The media types of the Confluent REST Proxy, version 2.
const (
	proxyJSON     = "application/vnd.kafka.json.v2+json"
	proxyBinary   = "application/vnd.kafka.binary.v2+json"
	proxyResponse = "application/vnd.kafka.v2+json"
)

// Its codes for a record that failed.
const (
	proxyFailed    = 50002
	proxyRetriable = 50003
)

func parseProxy(body []byte, binary bool, l *Limits) (records []front.Record, err error) {
	content := func(d *decoder) []byte {
		switch {
		case d.null():
			return nil
		case binary:
			return d.base64()
		}
		// The proxy stores JSON without white space, and a key's bytes choose its partition.
		v := jsontext.Value(slices.Clone(d.raw()))
		d.check(v.Compact())
		return v
	}
	record := func(d *decoder, r *front.Record) {
		d.object(func(name string) bool {
			switch name {
			case "key":
				r.Key = content(d)
			case "value":
				r.Value = content(d)
			case "partition":
				if !d.null() {
					r.Partition = new(d.partition())
				}
			default:
				return false
			}
			return true
		})
	}
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "records":
			records = d.records(new(int), l.Records, record)
		case "key_schema", "key_schema_id", "value_schema", "value_schema_id":
			if !d.null() {
				d.fail("schemas are not supported; send the serialized bytes as %s", proxyBinary)
			}
		default:
			return false
		}
		return true
	}, "records")
	return records, err
}

// proxyProduce is the proxy's produce. As there, a request of which some records are stored has the status 200.
func (c *call) proxyProduce() error {
	results, err := c.proxyStore()
	if !slices.ContainsFunc(results, func(r front.Result) bool { return r.Err == nil }) {
		p := problemOf(err)
		return p.With("error_code", p.Status*100+1).With("message", p.Detail)
	}
	type offset struct {
		Partition *int32  `json:"partition"`
		Offset    *int64  `json:"offset"`
		ErrorCode *int    `json:"error_code"`
		Error     *string `json:"error"`
	}
	offsets := make([]offset, len(results))
	for i := range results {
		r := &results[i]
		if r.Err == nil {
			offsets[i] = offset{Partition: &r.Partition, Offset: &r.Offset}
			continue
		}
		p, code := problemOf(r.Err), proxyFailed
		if p.Retry || p.Status == http.StatusGatewayTimeout {
			code = proxyRetriable
		}
		offsets[i] = offset{ErrorCode: &code, Error: &p.Detail}
	}
	c.w.Header().Set("Content-Type", proxyResponse)
	return c.respond(struct {
		Offsets     []offset `json:"offsets"`
		KeySchema   *int     `json:"key_schema_id"`
		ValueSchema *int     `json:"value_schema_id"`
	}{Offsets: offsets})
}

func (c *call) proxyStore() ([]front.Result, error) {
	kind, _, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	if kind != proxyJSON && kind != proxyBinary {
		return nil, problem.New(http.StatusUnsupportedMediaType, "unsupported-media-type",
			"this route takes %s or %s; application/json goes to /v1/topics/{topic}/records", proxyJSON, proxyBinary)
	}
	records, err := parseProxy(c.body, kind == proxyBinary, &c.Limits)
	if err != nil {
		return nil, err
	}
	return c.store(records, nil)
}
