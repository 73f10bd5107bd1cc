package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestPlansWarnAndDenialsAreFinal(t *testing.T) {
	x := withDaemon(t, "authorizer.class.name=acl", "allow.everyone.if.no.acl.found=true")
	x.must("topic", "create", "ids", "-p", "2", "--dedup", "1h")
	x.must("topic", "create", "t", "-p", "2")
	x.must("group", "reset-offsets", "g", "-t", "t", "--to-earliest", "--execute")
	x.feeds("", exitOK, "topic move ids -p 0 --to 1", "leave out -p")
	x.feeds("", exitOK, "group delete-offsets g -t t", "repeat or skip")

	x.feeds("", exitOK, "acl add --principal User:ANONYMOUS --operation describe --group g")
	x.feeds("", exitOK, "acl add --principal User:ANONYMOUS --operation describe --cluster")
	for _, line := range []string{"topic move t -p 0 --to 1", "group delete-offsets g -t t"} {
		code, _, errs := x.run(strings.Fields(line + " --execute")...)
		if code == exitOK || !strings.Contains(errs, "nothing was changed") ||
			strings.Contains(errs, "may still") || strings.Contains(errs, "leave out") {
			t.Errorf("%s: status %d: %s", line, code, errs)
		}
	}
}

func TestTrimNamesAnOfflinePartition(t *testing.T) {
	t.Parallel()
	c := topicTrimCmd{topicPart: topicPart{Name: "t"}}
	topic := kadm.TopicDetail{Partitions: kadm.PartitionDetails{0: {Leader: 1}, 1: {Partition: 1, Leader: -1}}}
	if _, err := c.plan(t.Context(), nil, topic); !strings.Contains(fmt.Sprint(err), "t-1 has no leader") {
		t.Errorf("the plan ended with %v", err)
	}
}
