package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"sync"
	"time"
)

// pipe is a load of stock clients: one kcat writes as fast as it can, while others read everything. They have
// librdkafka's defaults, except that the producer is idempotent.
type pipe struct {
	codec      string
	valueBytes int
	consumers  int
	perSecond  float64 // megabytes that are written for each second of a turn, since kcat's consumer needs a count
}

func (p pipe) measure(r run, ctx context.Context) error {
	topic, err := r.newTopic(ctx, r.partitions)
	if err != nil {
		return err
	}
	records := 1 + int(p.perSecond*1e6*r.length.Seconds())/p.valueBytes
	input := lines(records, p.valueBytes)

	ctx, fail := context.WithCancelCause(ctx) // a client that fails would leave the others waiting
	defer fail(nil)
	before := r.usage()
	var consumers sync.WaitGroup
	for range p.consumers {
		consumers.Go(func() {
			if err := r.consumeWithKcat(ctx, topic, records); err != nil {
				fail(err)
			}
		})
	}
	if _, err := r.kcat(ctx, input, "-P", "-t", topic, "-z", p.codec, "-X", "enable.idempotence=true"); err != nil {
		fail(err)
	}
	acknowledged := r.usage()
	consumers.Wait()
	after := r.usage()
	if err := errors.Join(context.Cause(ctx), before.err, acknowledged.err, after.err); err != nil {
		return err
	}

	delivered := float64(records * p.consumers)
	r.note(consumed, delivered/after.at.Sub(before.at).Seconds())
	r.note(perSecond, float64(records)/acknowledged.at.Sub(before.at).Seconds())
	r.note(cpuPerGB, (after.cpu-before.cpu)/(delivered*float64(p.valueBytes)/1e9))
	after.own = max(after.own, acknowledged.own)
	r.noteDevice(before, after, float64(records*p.valueBytes))
	r.noteUsage(before, after)
	return nil
}

// consumeWithKcat returns when so many records have been read.
func (r run) consumeWithKcat(ctx context.Context, topic string, records int) error {
	dots, err := r.kcat(ctx, nil, "-C", "-t", topic, "-o", "beginning", "-c", strconv.Itoa(records), "-q", "-f", ".")
	if err == nil && len(dots) != records {
		return fmt.Errorf("kcat has read %d of %d records", len(dots), records)
	}
	return err
}

func (r run) kcat(ctx context.Context, input io.Reader, args ...string) ([]byte, error) {
	if r.secure {
		args = append(args, "-b", r.tlsAddr, "-X", "security.protocol=ssl", "-X", "ssl.ca.location="+r.certificate)
	} else {
		args = append(args, "-b", r.Nodes[0].Addr)
	}

	var complaints bytes.Buffer
	command := exec.CommandContext(ctx, "kcat", args...)
	command.Stdin, command.Stderr, command.WaitDelay = input, &complaints, time.Second
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("kcat %v: %w: %.2000s", args, err, &complaints)
	}
	return out, nil
}

// lines are values of so many bytes, one to a line. They resemble JSON, with fixed names and random numbers, and
// repeat only after more than a batch holds.
func lines(count, valueBytes int) io.Reader {
	const distinctBytes = 4 << 20
	var text []byte
	for random := rand.New(rand.NewPCG(1, 1)); len(text) < distinctBytes; {
		end := len(text) + valueBytes
		for field := 0; len(text) < end; field++ {
			text = fmt.Appendf(text, `"account_%d":"%012x",`, field%32, random.Uint64()>>16)
		}
		text = append(text[:end], '\n')
	}

	var parts []io.Reader
	for left := count * (valueBytes + 1); left > 0; left -= len(text) {
		parts = append(parts, bytes.NewReader(text[:min(left, len(text))]))
	}
	return io.MultiReader(parts...)
}
