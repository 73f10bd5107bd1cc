package mirror

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/internal/suite"
	"sekali/internal/loadgen"
	"sekali/internal/localcluster"
)

// A side is the source or a target.
type side struct {
	*suite.Brokers
	admin *kadm.Client
}

func (b *bench) startSide(ctx context.Context, nodes int, program localcluster.Program) (*side, error) {
	brokers, err := b.Start(ctx, nodes, program)
	if err != nil {
		return nil, err
	}
	s := &side{Brokers: brokers}
	cl, err := s.newClient(kgo.MetadataMinAge(10 * time.Millisecond))
	if err != nil {
		return nil, errors.Join(err, brokers.Close())
	}
	s.admin = kadm.NewClient(cl)
	return s, nil
}

func (s *side) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(s.Addrs()...))...)
}

// Close kills the nodes and removes their files.
func (s *side) Close() error {
	s.admin.Close()
	return s.Brokers.Close()
}

// ends is the sum of a topic's end offsets.
func (s *side) ends(ctx context.Context, topic string) (sum int64, _ error) {
	listed, err := s.admin.ListEndOffsets(ctx, topic)
	listed.Each(func(o kadm.ListedOffset) { sum += max(0, o.Offset) })
	return sum, errors.Join(err, listed.Error())
}

// writing returns the options of a load that writes lz4 batches to all partitions of a topic.
func (s *side) writing(topic string) loadgen.Options {
	return loadgen.Options{NewClient: s.newClient, Topic: topic, Spread: partitions, Size: valueBytes, Repetitive: true,
		Clients: 2, Compression: kgo.Lz4Compression(), Timeout: patience}
}

func (s *side) launch(copier *exec.Cmd) (*localcluster.Process, error) {
	return localcluster.Launch(copier, filepath.Join(s.Home, "copier.log"))
}

// onTarget calls measure with a new target.
func (b *bench) onTarget(ctx context.Context, nodes int, measure func(target *side) error) error {
	target, err := b.startSide(ctx, nodes, localcluster.Sekali(b.Sekali))
	if err != nil {
		return err
	}
	return errors.Join(measure(target), target.Close())
}

func (b *bench) command(ctx context.Context, target *side, verb string, flags ...string) *exec.Cmd {
	return exec.CommandContext(ctx, b.Sekali,
		append([]string{"mirror", verb, "bench", "-b", target.Addrs()[0]}, flags...)...)
}

func (b *bench) mirror(ctx context.Context, target *side, topic string) *exec.Cmd {
	return b.command(ctx, target, "run", "--from", b.source.Addrs()[0], "--topics", topic, "--no-acls")
}

// follow starts a mirror of the topic, and returns when it has applied a cut.
func (b *bench) follow(ctx context.Context, target *side, topic string) (*localcluster.Process, error) {
	p, err := target.launch(b.mirror(ctx, target, topic))
	if err != nil {
		return nil, err
	}
	if err := complete(b.command(ctx, target, "status", "--wait", patience.String())); err != nil {
		p.Kill()
		return nil, errors.Join(err, p.Alive())
	}
	return p, nil
}

func complete(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %.3000s", cmd, err, out)
	}
	return nil
}
