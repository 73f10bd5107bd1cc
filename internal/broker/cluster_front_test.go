package broker

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/front"
)

func (c *trio) connectFront() (front.Caller, *lossyLink) {
	return connectLossy(c.t, func(name string) string {
		found, _ := c.addrs.Load(name)
		addr, _ := found.(string)
		return addr
	}, advertised(1))
}

// The leader dies with the response to a batch, and its successor in the middle of a transaction.
func TestFrontFailover(t *testing.T) {
	inBubble(t, testFrontFailover)
}

func testFrontFailover(t *testing.T) {
	c := startTrio(t, frontConfig)
	ctx := frontContext(t)
	c.createWith("t", 1, frontWindow, 1, 2, 3)
	c.awaitISR("t", 3)
	remote, link := c.connectFront()
	frontWant(t, "append", frontAppend(ctx, remote, "t", idRecords("a")), nil)

	link.lose(kmsg.Produce, 1, func() { c.kill(1) })
	got, err := remote.Append(ctx, "t", plainRecords("b"), front.AppendOptions{Expect: new(offsetIn("t", 1))})
	if err != nil || got[0].Offset != 1 {
		t.Fatalf("across the failover: %v, %v", got, err)
	}
	c.start(1)
	c.awaitISR("t", 3)

	leader := c.leader("t", 0)
	local := c.node(leader%3 + 1).Front().As(front.Owner)
	frontWant(t, "transaction across a failover", local.Transact(ctx, func(tx *front.Tx) error {
		frontWant(t, "append", txAppend(ctx, "t", "c")(tx), nil)
		c.kill(leader)
		return errors.Join(txAppend(ctx, "t", "d")(tx), tx.Advance(ctx, "g", offsetIn("t", -1), offsetIn("t", 2)))
	}), nil)
	if got, err = local.Append(ctx, "t", idRecords("a"), front.AppendOptions{}); err != nil || !got[0].Duplicate {
		t.Fatalf("a known id: %v, %v", got, err)
	}
	frontWantValues(t, remote, "t", "a", "b", "c", "d")
}

func TestFrontCarriesItsCallerToOtherNodes(t *testing.T) {
	inBubble(t, testFrontCarriesItsCallerToOtherNodes)
}

func testFrontCarriesItsCallerToOtherNodes(t *testing.T) {
	c := startTrio(t, func(cfg *Config) { cfg.Security.Authorizer, cfg.Security.Supers = "acl", auth.Anonymous })
	ctx := frontContext(t)
	c.createWith("t", 1, map[string]string{"max.message.bytes": "4000000"}, 2, 3, 1)
	for _, op := range []auth.Operation{auth.Read, auth.Write} {
		frontWant(t, "ACL", c.node(2).auth.Add(ctx, []auth.Binding{{Type: auth.Topic, Name: "t", Pattern: auth.Literal,
			Principal: "User:alice", Host: "192.0.2.7", Operation: op, Permission: auth.Allow}}), nil)
	}
	synctest.Wait() // for both ACLs to reach every node, since the first alone lets alice see the topic

	client := c.node(1).Front()
	alice := client.As(front.Identity{Principal: "User:alice", Host: "192.0.2.7"})
	eventually(t, "the ACL on node 1", func() bool {
		_, err := alice.Topic(ctx, "t")
		return err == nil
	})

	large := bytes.Repeat([]byte("0123456789"), 300_000) // several windows of a tunnel
	frontWant(t, "alice writes", frontAppend(ctx, alice, "t", []front.Record{{Value: large}}), nil)
	for _, other := range []front.Identity{
		{Principal: "User:alice", Host: "192.0.2.8"}, {Principal: "User:bob", Host: "192.0.2.7"},
	} {
		frontWant(t, fmt.Sprint(other), frontAppend(ctx, client.As(other), "t", plainRecords("x")), front.ErrDenied)
	}
	c.net.Reset(1, 2)
	page, err := alice.Read(ctx, offsetIn("t", 0), front.ReadOptions{MaxBytes: 10 << 20})
	if err != nil || len(page.Records) != 1 || !bytes.Equal(page.Records[0].Value, large) {
		t.Fatalf("%d records, %v", len(page.Records), err)
	}
	resp, err := client.As(front.Owner).RequestAt(ctx, 3, kmsg.NewPtrDescribeLogDirsRequest())
	if err != nil || resp.(*kmsg.DescribeLogDirsResponse).ErrorCode != 0 {
		t.Errorf("the owner at node 3: %v, %v", resp, err)
	}
}
