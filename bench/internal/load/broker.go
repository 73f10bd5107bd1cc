package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/internal/suite"
	"sekali/internal/loadgen"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// broker is the nodes of one side.
type broker struct {
	*suite.Brokers
	topics   []string
	flushes  bool // new topics make Kafka flush every write
	fetchers int  // Kafka's num.replica.fetchers

	// How a client reaches the second listener of a single node.
	overTLS              []kgo.Opt
	tlsAddr, certificate string
}

func start(ctx context.Context, r row, side, dir string) (b *broker, err error) {
	if side == release && *released == "" {
		build := exec.CommandContext(ctx, "packaging/released.sh")
		build.Stderr = os.Stderr
		path, err := build.Output()
		if err != nil {
			return nil, fmt.Errorf("build the latest release: %w", err)
		}
		*released = strings.TrimSpace(string(path))
	}
	b = &broker{fetchers: 1}
	program := func(c *localcluster.Cluster, n *localcluster.Node) (command []string, err error) {
		binary, listeners, settings := opt.Sekali, "PLAINTEXT://"+n.Addr, []string(nil)
		if r.secure {
			addr, err := b.prepareTLS(n.Dir + ".pem")
			if err != nil {
				return nil, err
			}
			listeners += ",SSL://" + addr
			settings = []string{"ssl.keystore.type=PEM", "ssl.keystore.location=" + n.Dir + ".pem"}
		}
		switch side {
		case apache:
			if r.expires { // as sekali; by default a turn would end before the first check
				settings = append(settings, "log.retention.check.interval.ms=1000")
			}
			kafka, err := localcluster.Kafka(ctx, opt.Kafka, slices.Concat(settings, suite.PromptDeletion, []string{
				"listeners=" + listeners + ",CONTROLLER://" + n.Peer, "advertised.listeners=" + listeners,
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"})...)
			if err != nil {
				return nil, err
			}
			return kafka(c, n)
		case written:
			settings = append(settings, "sekali.durability=written")
		case release:
			binary = *released
		}
		if command, err = localcluster.Sekali(binary, settings...)(c, n); r.secure {
			command[slices.Index(command, "--listen")+1] = listeners
		}
		return command, err
	}
	if r.slow {
		program = suite.Traced(program, true)
	}
	b.Brokers, err = suite.StartIn(ctx, dir, r.nodes, program)
	return b, err
}

// prepareTLS writes a key with a self-signed certificate, and chooses the listener's address.
func (b *broker) prepareTLS(keyStore string) (addr string, _ error) {
	text, trust, keyErr := suite.SelfSigned()
	addrs, portErr := porttest.Free(1)
	if err := errors.Join(keyErr, portErr); err != nil {
		return "", err
	}

	b.overTLS = []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.DialTLSConfig(trust)}
	b.tlsAddr, b.certificate = addrs[0], keyStore
	return addrs[0], os.WriteFile(keyStore, text, 0o600)
}

// newTopic returns when every replica has its directory. Kafka lists a topic well before that.
func (b *broker) newTopic(ctx context.Context, partitions int32) (string, error) {
	if b.flushes {
		return b.newTopicWith(ctx, partitions, map[string]string{"flush.messages": "1"})
	}
	return b.newTopicWith(ctx, partitions, nil)
}

func (b *broker) newTopicWith(ctx context.Context, partitions int32, settings map[string]string) (string, error) {
	topic := loadgen.Name()
	if err := b.CreateTopic(ctx, topic, partitions, settings); err != nil {
		return "", err
	}
	b.topics = append(b.topics, topic)
	return topic, b.AwaitDirectories(ctx, topic, int(partitions)*len(b.Nodes))
}

// deleteTopics returns when their files are gone.
func (b *broker) deleteTopics(ctx context.Context) error {
	err := b.DeleteTopics(ctx, b.topics...)
	b.topics = nil
	return err
}

// usage is what all nodes have used until a time.
type usage struct {
	at            time.Time
	cpu, compiler float64 // seconds; the first is without the second
	own           uint64  // resident bytes that belong to no file on a disk, of the node that has most
	read          uint64  // bytes from the device
	written       int64   // bytes to the device, by all programs
	err           error
}

func (b *broker) usage() usage {
	u := usage{at: time.Now(), compiler: b.CompilerSeconds()}
	u.written, u.err = b.WrittenToDevice()
	for _, n := range b.Nodes {
		p, err := procfs.NewProc(n.PID())
		if err != nil {
			return usage{err: err}
		}
		stat, statErr := p.Stat()
		io, ioErr := p.IO()
		status, statusErr := p.NewStatus()
		u.cpu += stat.CPUTime()
		u.own = max(u.own, status.RssAnon+status.RssShmem)
		u.read += io.ReadBytes
		u.err = errors.Join(u.err, statErr, ioErr, statusErr)
	}

	u.cpu -= u.compiler
	return u
}
