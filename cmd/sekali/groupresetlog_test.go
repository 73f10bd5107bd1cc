package main

import (
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyAResetIsLoggedAsOne(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay")
	x.feeds(numberLines(20), exitOK, "produce pay")

	// commit uses a new connection, and is no member of the group.
	commit := func(clientID string, offset int64) {
		offsets := kadm.Offsets{}
		offsets.AddOffset("pay", 0, offset, -1)
		ok(t, kadm.NewClient(x.client(kgo.ClientID(clientID))).CommitAllOffsets(t.Context(), "billing", offsets))
	}

	for offset := range int64(4) {
		commit("reader", offset)
	}
	commit("adminclient-1", 6) // Kafka's tool skips records
	commit("reader", 7)
	commit("reader", 5) // it goes back

	x.prints("consume pay --group billing --count 3", "5 6 7")
	commit("another-tool", 12) // it skips records of a group that had members
	x.must("group", "reset-offsets", "billing", "--topic", "pay", "--to-latest", "--execute")
	x.d.says(t, "new_offsets=0:20")

	var moves []string
	line := regexp.MustCompile(`set from outside the group.* partition_offsets=0:(\d+) new_offsets=0:(\d+)`)
	for _, found := range line.FindAllStringSubmatch(x.d.log.String(), -1) {
		moves = append(moves, found[1]+" to "+found[2])
	}
	if want := []string{"3 to 6", "7 to 5", "8 to 12", "12 to 20"}; !slices.Equal(moves, want) {
		t.Errorf("the log has the resets %q, want %q", moves, want)
	}
}
