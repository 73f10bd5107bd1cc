package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/sekalitest"
)

func TestQueueKeepsARecordUnderTheDefaultLimit(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1)))
			x.must("group", "alter", "q", "--set", "share.record.lock.duration.ms=60000")
			x.feeds("poison\ngood\n", exitOK, "produce t")
			db := x.connect()
			for range 5 {
				ok(t, db.Release(t.Context(), takeOne(t, db).Receipt))
			}
			x.prints("consume t --queue q -n 1", "good")
			x.shows("t 0 0 2 1 0 0 0", "group", "describe", "q")
			const advice = "consume t --partition 0 --from 0 --count 1 --exit-at-end"
			until(t, func() error {
				if _, said, _ := x.run("cluster", "status"); !strings.Contains(said, "run: sekali "+advice) {
					return errors.New(said)
				}
				return nil
			})
			x.prints(advice, "poison")

			x.must("group", "alter", "q", "--set", "share.delivery.count.limit=5",
				"--set", "sekali.share.park.enable=false") // an order to drop it
			job := takeOne(t, db)
			if ok(t, db.Release(t.Context(), job.Receipt)); job.Count != 6 {
				t.Errorf("the record returns as %+v", job)
			}
			x.shows("t 0 2 2 0 0 0 0", "group", "describe", "q")
			until(t, func() error {
				if _, said, _ := x.run("cluster", "status"); strings.Contains(said, advice) {
					return errors.New(said)
				}
				return nil
			})
		})
	}
}

func TestPlansSeeThatAGroupIsInUse(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "t")
	x.feeds("a\n", exitOK, "produce t")
	member := x.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
	ok(t, errors.Join(member.PollFetches(t.Context()).Err(), member.CommitUncommittedOffsets(t.Context())))
	db := x.connect()
	job := takeOne(t, db)
	for group, why := range map[string]string{"g": "it has members", "q": "locked records"} {
		x.refused(why, "group", "delete", group, "--dry-run")
		_, _, said := x.run("group", "delete-offsets", group, "-t", "t")
		wantParts(t, said, "--execute is rejected", why)
	}
	_, _, said := x.run(strings.Fields("group reset-offsets q -t t --to-latest")...)
	wantParts(t, said, "--execute is rejected")

	ok(t, errors.Join(db.Accept(t.Context(), job.Receipt), db.Close(), member.LeaveGroupContext(t.Context())))
	for group, follows := range map[string]string{"g": "repeat or skip", "q": "reset-offsets --queue"} {
		code, out, said := x.run("group", "delete", group, "--dry-run")
		if wantParts(t, out+said, "would delete "+group, follows); code != exitOK {
			t.Errorf("%s: exit code %d", group, code)
		}
	}
}
