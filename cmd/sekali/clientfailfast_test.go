package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"sekali/internal/testkit/slow"
)

// freezeOne freezes the controller or another node, and returns the addresses of the rest.
func freezeOne(nodes []*clusterNode, controller bool) string {
	id, err := strconv.Atoi(nodes[0].shows(`controller +(\d)`))
	ok(nodes[0].t, err)
	at := id - 1
	if !controller {
		at = id % len(nodes)
	}

	nodes[at].freeze()
	rest := slices.Delete(slices.Clone(nodes), at, at+1)
	return rest[0].addr + "," + rest[1].addr
}

// allSucceed runs commands at once. Their timeout is below the client library's own limit for a silent node.
func allSucceed(t *testing.T, addrs string, commands ...string) {
	var running sync.WaitGroup
	for _, line := range commands {
		running.Go(func() {
			code, _, errs := command("two\n", append(strings.Fields(line), "-b", addrs, "--timeout", "9s")...)
			if code != exitOK {
				t.Errorf("%s: status %d: %s", line, code, errs)
			}
		})
	}
	running.Wait()
}

func TestCommandsPassOverAFrozenNodeThatIsStillListed(t *testing.T) {
	slow.Test(t)
	a, b, c := tunedCluster(t, "sekali.cluster.silence.ms=1h")
	addrs := freezeOne([]*clusterNode{a, b, c}, false)

	commands := []string{"topic list", "user list", "quota list", "config set log.retention.ms=300d"}
	for days := 10; days < 18; days++ { // each chooses a node by chance
		commands = append(commands, fmt.Sprintf("config set --topic orders retention.ms=%dd", days))
	}
	allSucceed(t, addrs, commands...)
}

func TestCommandsFindTheSuccessorOfAFrozenNode(t *testing.T) {
	a, b, c := tunedCluster(t)
	a.run("", "topic", "create", "spread", "old", "--partitions", "3")
	a.run("", "consume", "orders", "-e", "-g", "readers")
	addrs := freezeOne([]*clusterNode{a, b, c}, true)

	allSucceed(t, addrs, "topic create new", "topic delete old", "topic describe spread", "group list",
		"group describe readers", "txn list", "txn find-hanging --topic spread", "produce orders", "consume spread -e")
}
