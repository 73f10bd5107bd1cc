package main

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// nameOf is the name of the input from which a record derives.
func nameOf(record *kgo.Record) string {
	name, _, _ := bytes.Cut(record.Value, []byte(" "))
	return string(name)
}

func describe(record *kgo.Record) string {
	return fmt.Sprintf("%q at offset %d of %s-%d", record.Value, record.Offset, record.Topic, record.Partition)
}

func byName(records []*kgo.Record) (map[string]*kgo.Record, error) {
	named := map[string]*kgo.Record{}
	for _, record := range records {
		if first := named[nameOf(record)]; first != nil {
			return nil, fmt.Errorf("doubled: %s and %s", describe(first), describe(record))
		}
		named[nameOf(record)] = record
	}
	return named, nil
}

// oneEach checks that every input has exactly one output, and every output an input.
func oneEach(inputs, outputs []*kgo.Record) error {
	left, err := byName(outputs)
	if err != nil {
		return err
	}
	for _, in := range inputs {
		if left[nameOf(in)] == nil {
			return fmt.Errorf("no output: %s", describe(in))
		}
		delete(left, nameOf(in))
	}
	for _, out := range left {
		return fmt.Errorf("no input: %s", describe(out))
	}
	return nil
}

// numbered checks that the invoices of each account count up from 1, as they do if the state of Kafka Streams matches
// its outputs.
func numbered(records []*kgo.Record) error {
	counts := map[string]int{}
	for _, record := range records {
		counts[string(record.Key)]++
		if n := counts[string(record.Key)]; string(record.Value) != nameOf(record)+" "+strconv.Itoa(n) {
			return fmt.Errorf("wrong state: %s is number %d of %s", describe(record), n, record.Key)
		}
	}
	return nil
}

// survivors compares the inputs of a topic with its committed records on the target. It returns how many acknowledged
// records are missing, which may only be the latest of their partitions.
func survivors(inputs []*input, stored []*kgo.Record) (lost int, _ error) {
	left, err := byName(stored)
	if err != nil {
		return 0, err
	}
	ends := after(stored)
	for _, in := range inputs {
		present := left[nameOf(in.records[0])] != nil
		for _, sent := range in.records {
			found := left[nameOf(sent)]
			delete(left, nameOf(sent))
			switch {
			case (found != nil) != present:
				return 0, fmt.Errorf("torn: only one of %s and %s", describe(in.records[0]), describe(sent))
			case in.outcome == aborted && present:
				return 0, fmt.Errorf("aborted but visible: %s", describe(found))
			case in.outcome < acknowledged:
			case !present && (in.outcome == safe || sent.Offset < ends[sent.Partition]):
				return 0, fmt.Errorf("lost: %s", describe(sent))
			case !present:
				lost++
			case describe(found) != describe(sent):
				return 0, fmt.Errorf("moved: %s is now %s", describe(sent), describe(found))
			}
		}
	}
	for _, record := range left {
		return 0, fmt.Errorf("never committed: %s", describe(record))
	}
	return lost, nil
}
