package notice

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync/atomic"
	"unicode"

	"sekali/batch"
	"sekali/internal/storage/store"
)

// CheckHeaders looks at no more than this of a batch.
const (
	recordsMax = 16
	headersMax = 64 // of a record
	decodedMax = 1 << 20
)

const defaultHeader = "message-id"

// forwardingHeaders begin the names that frameworks add when they pass on a failed record with its headers.
var forwardingHeaders = []string{
	"__dlq.errors.",     // share groups
	"__connect.errors.", // Kafka Connect
	"__streams.errors.", // Kafka Streams
	"kafka_dlt-",        // Spring Kafka
	"kafka_original-",
	"retry_topic-",
	"x-original-",     // Spring Cloud Stream
	"dead-letter-",    // SmallRye
	"reason_poisoned", // Watermill
}

// forwardingWords stand in the usual names of topics that get copies of records.
var forwardingWords = strings.Fields(`retry retries dlt dlq dead deadletter deadletters poison poisoned
	failed failures errors repartition changelog`)

// GetsCopies reports whether a topic is named like a retry or dead-letter topic, or one that Kafka Streams keeps for
// itself. One id may rightly arrive there several times, so no notice must suggest a window for it.
func GetsCopies(topic string) bool {
	words := strings.FieldsFunc(strings.ToLower(topic), func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(forwardingWords, word) })
}

// CheckHeaders posts a notice if the first records of a batch, which was just stored, have message ids that their topic
// ignores.
func (b *Board) CheckHeaders(s Subject, v batch.View, topics *store.Catalog) {
	t := topics.ByName[s.Topic]
	if t == nil || GetsCopies(t.Name) {
		return
	}
	ids := &t.Config.IDs

	// The batch is valid, so an error only says that the walk has stopped at decodedMax.
	found := headerScan{topic: t.ID, header: ids.Header, window: ids.On()}
	_, _ = v.Validate(batch.Limits{Deep: true, Stored: true, DecodedMax: decodedMax}.Observed(&found))

	if found.nearMiss != "" {
		detail := fmt.Sprintf("the header is %s, and the topic expects %s", found.nearMiss, ids.Header)
		b.Post(Notice{Kind: WrongHeader, Subject: s, Detail: detail})
	}
	if len(found.ignored) == 0 {
		return
	}

	// Frameworks copy an input's headers to its outputs, so an ignored id alone is no mistake. A warning needs more.
	n := Notice{Kind: IDsPass, Subject: s, Detail: "records have the header " + ids.Header}
	switch {
	case v.Attrs().Transactional(): // likely a worker's output, which it rightly repeats after an abort
	case b.recent.repeats(found.ignored):
		n.Kind, n.Detail = NoWindow, "the same record with the header "+ids.Header+" was stored twice"
	case !anyWindow(topics): // the ids have had no effect anywhere
		n.Kind = NoWindow
	}
	b.Post(n)
}

// anyWindow reports whether a topic of the users has a window.
func anyWindow(topics *store.Catalog) bool {
	for name, t := range topics.ByName {
		if t.Config.IDs.On() && !strings.HasPrefix(name, "__") {
			return true
		}
	}
	return false
}

// headerScan finds ignored ids among the records of one batch.
type headerScan struct {
	topic  [16]byte
	header string
	window bool

	nearMiss string   // with a window: what a record has in place of the header
	ignored  []uint64 // without one: the fingerprints of the records that have the header
}

// Observe implements batch.Observer.
func (s *headerScan) Observe(index int32, key, value []byte, headers batch.Headers) {
	if index >= recordsMax {
		return
	}

	// The fingerprint covers all headers, since a retry may differ from its original only in a count of attempts.
	var fingerprint uint64
	add := func(field []byte) { fingerprint = 31*fingerprint + maphash.Bytes(seed, field) }

	hasID, nearMiss := false, ""
	for n := 0; ; n++ {
		name, content, ok := headers.Next()
		if !ok {
			break
		}

		switch {
		case n == headersMax || marksForwarding(name):
			return
		case len(content) == 0:
		case string(name) == s.header:
			hasID = true
		case s.window && resembles(name, s.header):
			nearMiss = string(name)
		}
		add(name)
		add(content)
	}

	if !hasID && nearMiss != "" {
		s.nearMiss = nearMiss
	}
	if hasID && !s.window {
		add(s.topic[:])
		add(key)
		add(value)
		s.ignored = append(s.ignored, fingerprint)
	}
}

func marksForwarding(name []byte) bool {
	begins := func(prefix string) bool { return bytes.HasPrefix(name, []byte(prefix)) }
	return slices.ContainsFunc(forwardingHeaders, begins)
}

// resembles reports whether a name is the topic's header or the default one, but for case, separators and a leading x.
func resembles(name []byte, header string) bool {
	if len(name) > nameMax {
		return false
	}
	folded := fold(string(name))
	return folded == fold(header) || folded == fold(defaultHeader)
}

var separators = strings.NewReplacer("-", "", "_", "", ".", "", " ", "")

func fold(name string) string {
	return separators.Replace(strings.TrimPrefix(strings.ToLower(name), "x-"))
}

// recentRecords has the fingerprints of sampled records, each until another takes its slot.
type recentRecords [4096]atomic.Uint64

// repeats remembers the records of a batch, and reports whether an earlier batch had one of them. Equal records within
// one batch do not count: they may be the outputs of one input.
func (r *recentRecords) repeats(fingerprints []uint64) bool {
	slot := func(f uint64) *atomic.Uint64 { return &r[f%uint64(len(r))] }

	known := slices.ContainsFunc(fingerprints, func(f uint64) bool { return slot(f).Load() == f })
	for _, f := range fingerprints {
		slot(f).Store(f)
	}
	return known
}
