package api

import (
	"cmp"
	"errors"
	"mime"
	"net/http"
	"slices"
	"strings"

	"sekali/internal/front"
	"sekali/internal/web/problem"
)

// The media types of the Confluent REST Proxy, version 2.
const (
	proxyJSON     = "application/vnd.kafka.json.v2+json"
	proxyBinary   = "application/vnd.kafka.binary.v2+json"
	proxyResponse = "application/vnd.kafka.v2+json"
)

// Its error codes that do not follow from a status. The last two are those of a record.
const (
	proxyNoPartition = 40402
	proxyFailed      = 50002
	proxyRetriable   = 50003
)

// proxyProblem adds the members by which the proxy's clients go.
func proxyProblem(err error) error {
	p := problemOf(err)
	if p.Extra["error_code"] == nil {
		p = p.With("error_code", p.Status*100+1)
	}
	return p.With("message", p.Detail)
}

// proxyWrite is one produce request of the proxy. Its records are stored in chunks, each after the one before.
type proxyWrite struct {
	*call
	topic     string
	partition *int32 // of the path
	records   *proxyBody

	once      *requestKey // nil without an Idempotency-Key
	ambiguous bool        // with one: the spellings differ

	progress
}

// progress is what has become of the records so far.
type progress struct {
	placed             []placed
	failures           []error
	stored, duplicates int
	keyless            *int32 // where the records without a key go
	halt               error  // why no further chunk is sent
}

// placed is a front.Result in less memory.
type placed struct {
	offset    int64
	partition int32
	failure   int32 // its number in progress.failures, from 1; 0: the record is stored
}

const placedMemory = 16

// chunkRecords is how many records a request holds decoded at a time.
func (l *Limits) chunkRecords() int { return max(l.Records, 10_000) }

// proxyProduce is the proxy's produce. As there, a request of which some records are stored has the status 200.
func (c *call) proxyProduce() error {
	w := &proxyWrite{call: c, topic: c.r.PathValue("topic")}
	err := w.parse()
	if err != nil {
		return err
	}

	if w.once == nil {
		err = w.storeAs(normalized)
	} else {
		err = w.storeOnce()
	}

	switch {
	case w.stored == 0:
		return w.once.explain(err, w.topic)
	case err != nil: // many producers look only at the status
		c.Warn("a REST Proxy request got status 200 with failed records", "topic", w.topic, "principal", c.who.Name,
			"failed", w.records.count-w.stored, "err", err)
	case w.duplicates == w.stored:
		c.w.Header().Set(replayedHeader, "true")
	}

	if w.once == nil {
		c.warnOfNoID(w.topic, []front.Record{{}}) // no record of this route has an id or a header
	}
	return w.sendOffsets()
}

func (w *proxyWrite) parse() (err error) {
	kind, _, _ := mime.ParseMediaType(w.r.Header.Get("Content-Type"))
	if kind != proxyJSON && kind != proxyBinary {
		return problem.New(http.StatusUnsupportedMediaType, "unsupported-media-type",
			"this route takes %s or %s; application/json goes to /v1/topics/{topic}/records", proxyJSON, proxyBinary)
	}

	w.once, err = w.key()
	if err != nil {
		return err
	}

	w.records, err = parseProxy(w.body, kind == proxyBinary)
	if err != nil {
		return err
	}
	w.memory.shrink(w.writeMemory(w.records.count, 0))

	if err := w.checkValues(write{topic: w.topic, valueless: w.records.valueless}); err != nil {
		return err
	}

	highest := w.records.partitionMax
	if text := w.r.PathValue("partition"); text != "" {
		n, err := parsePartition(text)
		if err != nil {
			return err
		}
		w.partition = &n
		highest = max(highest, n)
	}
	if highest > 0 {
		_, err = w.topicWith(highest)
	}
	return err
}

// prepare turns a decoded record into the one to store. As in the proxy, its own partition goes before the path's.
func (w *proxyWrite) prepare(r front.Record, s spelling) front.Record {
	r.Partition = cmp.Or(r.Partition, w.partition)
	return w.records.spell(r, s)
}

// storeAs stores the records from the first on. It returns nil if all are stored.
func (w *proxyWrite) storeAs(s spelling) error {
	w.progress = progress{placed: slices.Grow(w.placed[:0], w.records.count)}
	key, o := w.keyAs(s), front.AppendOptions{Split: true, SkipLarge: w.once == nil}

	chunk := make([]front.Record, 0, min(w.records.count, w.chunkRecords()))
	err := w.records.each(func(r front.Record) {
		if w.halt != nil {
			w.note(front.Result{Err: w.halt})
			return
		}

		r = w.prepare(r, s)
		if key != nil {
			key.mark(&r, len(w.placed)+len(chunk))
		} else if r.Key == nil && r.Partition == nil {
			r.Partition = w.keyless
		}

		chunk = append(chunk, r)
		if len(chunk) == cap(chunk) || len(w.placed)+len(chunk) == w.records.count {
			w.storeChunk(chunk, key, o)
			chunk = chunk[:0]
		}
	})
	return cmp.Or(err, w.halt, cmp.Or(w.failures...))
}

// storeChunk stores some records and notes their results. A failure halts the later chunks, unless it is that of a
// record which is skipped for its size. An unknown outcome goes before other reasons to halt.
func (w *proxyWrite) storeChunk(chunk []front.Record, key *requestKey, o front.AppendOptions) {
	results, err := w.store(w.topic, chunk, key, o)
	for i := range chunk {
		r := front.Result{Err: err}
		if results != nil {
			r = results[i]
		}
		w.note(r)

		switch {
		case r.Err == nil && w.keyless == nil && chunk[i].Key == nil && chunk[i].Partition == nil:
			w.keyless = new(r.Partition)
		case r.Err == nil, o.SkipLarge && errors.Is(r.Err, front.ErrTooLarge):
		case w.halt == nil, errors.Is(r.Err, front.ErrUnknownOutcome):
			w.halt = r.Err
		}
	}
}

// note adds the result of the next record.
func (p *progress) note(r front.Result) {
	at := placed{offset: r.Offset, partition: r.Partition}
	if r.Err != nil {
		// Consecutive records that have failed for one reason share an entry.
		if n := len(p.failures); n == 0 || !errors.Is(r.Err, p.failures[n-1]) {
			p.failures = append(p.failures, r.Err)
		}
		at.failure = int32(len(p.failures))
	} else {
		p.stored++
		if r.Duplicate {
			p.duplicates++
		}
	}
	p.placed = append(p.placed, at)
}

func (w *proxyWrite) sendOffsets() error {
	w.memory.shrink(placedMemory * len(w.placed))
	w.w.Header().Set("Content-Type", proxyResponse)

	problems := make([]*problem.Problem, len(w.failures))
	for i, err := range w.failures {
		problems[i] = w.writeProblem(err)
	}

	text := []byte(`{"offsets":[`)
	for i, at := range w.placed {
		text = comma(text, i)
		if at.failure == 0 {
			text = appendInt(appendInt(text, `{"partition":`, int64(at.partition)), `,"offset":`, at.offset)
			text = append(text, `,"error_code":null,"error":null}`...)
		} else {
			text = appendFailure(text, problems[at.failure-1])
		}
		if !w.sendIfFull(&text) {
			return nil
		}
	}
	return w.send(append(text, `],"key_schema_id":null,"value_schema_id":null}`+"\n"...))
}

func appendFailure(text []byte, p *problem.Problem) []byte {
	code := int64(proxyFailed)
	if p.Retry || p.Status == http.StatusGatewayTimeout {
		code = proxyRetriable
	}
	text = append(appendInt(text, `{"partition":null,"offset":null,"error_code":`, code), `,"error":`...)
	return append(appendText(text, strings.ToValidUTF8(p.Detail, "?")), '}')
}
