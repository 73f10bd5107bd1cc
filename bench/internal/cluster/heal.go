package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/shape"
	"sekali/internal/localcluster"
)

var healMiB = opt.Flags.Int64("heal-mib", 2<<10, "size of the partition in which one batch is damaged, in MiB")

// healOneBatch flips a bit in the leader's first segment, and lets a consumer run into it. It measures all MiB that the
// nodes send each other until that file is right again, and second the longest wait of a producer.
func healOneBatch(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
	if _, err := (shape.Shape{Clients: 1, Partitions: 1, Total: *healMiB << 10}).Run(ctx, c, topic, 0); err != nil {
		return nil, err
	}
	if err := c.Rebalance(ctx); err != nil {
		return nil, err
	}
	n, err := c.Leader(ctx, topic, 0)
	if err != nil {
		return nil, err
	}
	if err := n.Stop(ctx); err != nil {
		return nil, err
	}
	flipped, err := flipInTheMiddle(filepath.Join(n.Dir, topic+"-0", fmt.Sprintf("%020d.log", 0)))
	if err != nil {
		return nil, err
	}
	before, err := sentBytes(ctx, slices.Delete(slices.Clone(c.Nodes), int(n.ID-1), int(n.ID))) // n will count from 0
	if err != nil {
		return nil, err
	}
	client, err := newProducer(c)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p, waits := &probe{client: client, partitions: partitions}, &result{}
	go p.run(ctx)
	if err := errors.Join(n.Start(), c.Rebalance(ctx),
		c.Await(ctx, func() error { return readAt(ctx, c, flipped.offset) }),
		c.Await(ctx, flipped.healed), c.Await(ctx, func() error { return c.Healthy(ctx) }), p.note(ctx, waits),
	); err != nil {
		return nil, err
	}
	after, err := sentBytes(ctx, c.Nodes)
	return &result{values: []float64{(after - before) / (1 << 20)}, second: waits.values}, err
}

// flip is a damaged byte, the last of the batch at offset.
type flip struct {
	path       string
	offset, at int64
	was        byte
}

func flipInTheMiddle(path string) (_ *flip, err error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	f, head := &flip{path: path, at: -1}, make([]byte, 12) // a batch's base offset and the length of the rest
	for f.at < info.Size()/2 {
		if _, err := file.ReadAt(head, f.at+1); err != nil {
			return nil, err
		}
		f.offset = int64(binary.BigEndian.Uint64(head))
		f.at += int64(len(head)) + int64(binary.BigEndian.Uint32(head[8:]))
	}
	if f.was, err = f.read(); err == nil {
		_, err = file.WriteAt([]byte{f.was ^ 1}, f.at)
	}
	return f, err
}

// read opens the file anew, since healing may replace it.
func (f *flip) read() (byte, error) {
	file, err := os.Open(f.path)
	if err != nil {
		return 0, err
	}
	var b [1]byte
	_, err = file.ReadAt(b[:], f.at)
	return b[0], errors.Join(err, file.Close())
}

func (f *flip) healed() error {
	is, err := f.read()
	if err == nil && is != f.was {
		return fmt.Errorf("%s is still damaged", f.path)
	}
	return err
}

func readAt(ctx context.Context, c *localcluster.Cluster, offset int64) error {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}))
	if err != nil {
		return err
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := consumer.PollRecords(ctx, 1)
	if got := fetches.Records(); len(got) == 0 || got[0].Offset != offset {
		return errors.Join(fmt.Errorf("offset %d is not served", offset), fetches.Err())
	}
	return nil
}

var (
	lastAdminAddress = regexp.MustCompile(`(?s).* admin=(127\.0\.0\.1:\d+)`)
	sentSeries       = regexp.MustCompile(`(?m)^sekali_peer_bytes_total\{.*direction="sent".*\} (\S+)$`)
)

// sentBytes is what the nodes have sent over their peer links since they started.
func sentBytes(ctx context.Context, nodes []*localcluster.Node) (sum float64, _ error) {
	for _, n := range nodes {
		text, err := metricsOf(ctx, n)
		series := sentSeries.FindAllSubmatch(text, -1)
		if err != nil || len(series) == 0 {
			return 0, errors.Join(fmt.Errorf("node %d reports no sent bytes", n.ID), err)
		}
		for _, s := range series {
			v, err := strconv.ParseFloat(string(s[1]), 64)
			if err != nil {
				return 0, err
			}
			sum += v
		}
	}
	return sum, nil
}

func metricsOf(ctx context.Context, n *localcluster.Node) ([]byte, error) {
	log, err := os.ReadFile(n.Log)
	address := lastAdminAddress.FindSubmatch(log)
	if address == nil {
		return nil, errors.Join(errors.New("its log names no admin port"), err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s/metrics", address[1]), nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(resp.Body)
	return text, errors.Join(err, resp.Body.Close())
}
