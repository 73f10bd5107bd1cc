package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// logOf has these values at consecutive offsets.
func logOf(values ...string) (records []*kgo.Record) {
	for i, value := range values {
		records = append(records, &kgo.Record{Offset: int64(i), Value: []byte(value)})
	}
	return records
}

func TestOracle(t *testing.T) {
	sent := logOf("a", "b", "c")
	copied := func(first outcome, stored []*kgo.Record) error {
		_, err := survivors([]*input{{sent[:2], first}, {sent[2:], acknowledged}}, stored)
		return err
	}
	for i, c := range []struct {
		got  error
		want string
	}{
		{oneEach(sent, logOf("c 1", "a 2", "b 3")), "<nil>"},
		{oneEach(sent, logOf("a", "b")), "no output"},
		{oneEach(sent, logOf("a 1", "b", "c", "a 2")), "doubled"},
		{oneEach(sent, logOf("a", "b", "c", "d")), "no input"},
		{numbered(logOf("a 1", "b 2")), "<nil>"},
		{numbered(logOf("a 1", "b 1")), "wrong state"},
		{copied(safe, sent[:2]), "<nil>"},
		{copied(unknown, sent[2:]), "<nil>"},
		{copied(safe, nil), "lost"},
		{copied(acknowledged, sent[2:]), "lost"},
		{copied(unknown, sent[:1]), "torn"},
		{copied(unknown, sent[1:]), "torn"},
		{copied(aborted, sent), "aborted but visible"},
		{copied(safe, logOf("b", "a")), "moved"},
		{copied(safe, logOf("a", "b", "c", "d")), "never committed"},
	} {
		if !strings.HasPrefix(fmt.Sprint(c.got), c.want) {
			t.Errorf("case %d: got %v, want %s", i, c.got, c.want)
		}
	}
}
