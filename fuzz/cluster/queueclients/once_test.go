package queueclients

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sekali"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

func TestExactlyOnceOnOneNode(t *testing.T)    { exactlyOnce(t, 1) }
func TestExactlyOnceOnThreeNodes(t *testing.T) { exactlyOnce(t, 3) }

func exactlyOnce(t *testing.T, nodes int) {
	parallel(t)
	s, httpAddr := startWithHTTP(t, nodes, func(string) {})
	s.ok(s.CreateTopic(s.ctx, input, 3, nil))
	s.ok(s.CreateTopic(s.ctx, output, 1, nil))
	s.ok(s.CreateTopic(s.ctx, letters, 1, map[string]string{"errors.deadletterqueue.group.enable": "true"}))
	s.ok(s.connect().ConfigureQueue(s.ctx, group, map[string]string{
		"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
		"errors.deadletterqueue.topic.name": letters, "errors.deadletterqueue.copy.record.enable": "true"}))
	c := s.hire(httpAddr)
	c.keepBusy()
	for _, n := range s.Nodes {
		c.feed(20)
		s.ok(n.Kill())
		s.ok(n.Start())
		s.ok(s.AwaitInSync(s.ctx))
		c.keepBusy()
	}
	c.feed(60)
	backup := filepath.Join(t.TempDir(), "backup")
	s.run(s.command(*binary, "backup", s.Nodes[0].Dir, backup))
	c.jvm.Kill()
	c.startJava()
	c.keepBusy()
	c.audit()

	restored, httpAddr := startWithHTTP(t, 1, func(dir string) { s.run(s.command(*binary, "restore", backup, dir)) })
	c = restored.hire(httpAddr)
	c.keepBusy()
	c.audit()
}

// startWithHTTP runs nodes with short locks, and returns the first one's HTTP address. prepare gets its directory.
func startWithHTTP(t *testing.T, nodes int, prepare func(dir string)) (site, string) {
	addrs, release, err := porttest.Reserve(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	daemon := localcluster.Sekali(*binary, fmt.Sprint("group.share.record.lock.duration.ms=", lock.Milliseconds()))
	return start(t, nodes, func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		command, err := daemon(c, n)
		if n.ID == 1 {
			prepare(n.Dir)
			command = append(command, "--http", addrs[0])
		}
		return command, err
	}), addrs[0]
}

// feed appends so many good records and one to be rejected.
func (c *crew) feed(good int) {
	records := []sekali.Record{{Value: []byte(poison + rand.Text())}}
	for range good {
		value := []byte(rand.Text())
		records = append(records, sekali.Record{Key: value, Value: value})
	}
	_, err := c.db.Append(c.ctx, input, records...)
	c.ok(err)
}

// keepBusy feeds the queue until every worker has committed once more and has lost another lock.
func (c *crew) keepBusy() {
	c.Helper()
	for name, before := range c.scores() {
		for now := before; now.committed == before.committed || now.lockLost == before.lockLost; now = c.scores()[name] {
			c.feed(6)
			select {
			case <-time.After(300 * time.Millisecond):
			case <-c.ctx.Done():
				c.Fatalf("the %s worker stays at %+v\n%s", name, now, localcluster.Tail(c.javaLog))
			}
		}
	}
}

// audit waits for the end of the work. Each input must then be in the output or the dead letters, once.
func (c *crew) audit() {
	c.awaitLag(0)
	in, out, dead := c.values(input), c.finalValues(output), c.finalValues(letters)
	for value := range in {
		if out[value]+dead[value] != 1 || strings.HasPrefix(value, poison) && dead[value] != 1 {
			c.Errorf("%s has %d outputs and %d dead letters", value, out[value], dead[value])
		}
	}
	if len(in) != len(out)+len(dead) {
		c.Error("the numbers do not add up")
	}
	c.Logf("%d inputs, %d outputs, %d dead letters; %+v", len(in), len(out), len(dead), c.scores())
}

func (c *crew) values(topic string) map[string]int {
	counts := map[string]int{}
	for r, err := range c.db.ReadTopic(c.ctx, topic) {
		c.ok(err)
		counts[string(r.Value)]++
	}
	return counts
}

// finalValues reads a topic of one partition up to a mark, so that no open transaction hides a duplicate.
func (c *crew) finalValues(topic string) (counts map[string]int) {
	const mark = "end"
	_, err := c.db.Append(c.ctx, topic, sekali.Record{Value: []byte(mark)})
	c.ok(err)
	c.ok(c.Await(c.ctx, func() error {
		if counts = c.values(topic); counts[mark] == 0 {
			return errors.New("a transaction stays open in " + topic)
		}
		return nil
	}))
	delete(counts, mark)
	return counts
}
