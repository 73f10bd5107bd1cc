package mirror

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/localcluster"
)

// folder has the pom.xml that names MirrorMaker.
const folder = "bench/internal/mirror"

const mirrorMakerSettings = `clusters=from,to
from.bootstrap.servers=%s
to.bootstrap.servers=%s
from->to.enabled=true
from->to.topics=%s
tasks.max=%d
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
to.producer.compression.type=lz4
to.producer.batch.size=524288
to.producer.linger.ms=20
to.producer.enable.idempotence=true
to.producer.max.in.flight.requests.per.connection=5
from.consumer.max.poll.records=5000
from.consumer.receive.buffer.bytes=-1
to.producer.send.buffer.bytes=-1
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
emit.offset-syncs.enabled=false
sync.topic.acls.enabled=false
plugin.discovery=service_load
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
`

// mirrorMaker fetches MirrorMaker 2, and returns the command with which it copies the topic.
func (b *bench) mirrorMaker(ctx context.Context, target *side, topic string) (*exec.Cmd, error) {
	file := filepath.Join(target.Home, "mm2.properties")
	settings := fmt.Appendf(nil, mirrorMakerSettings, b.source.Addrs()[0], target.Addrs()[0], topic, runtime.NumCPU())
	err := errors.Join(os.WriteFile(file, settings, 0o600),
		complete(exec.CommandContext(ctx, filepath.Join(b.Kafka, "libraries.sh"), folder)))
	return exec.CommandContext(ctx, "java", "-server", "-Xms256m", "-Xmx2g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
		"-XX:InitiatingHeapOccupancyPercent=35", "-Djava.io.tmpdir="+target.Home,
		"-cp", folder+"/target/lib/*", "org.apache.kafka.connect.mirror.MirrorMaker", file, "--clusters", "to"), err
}

// rawFetch measures how fast the source hands out a topic's batches, and how fast the disk takes as many bytes.
func (b *bench) rawFetch(ctx context.Context, topic string) error {
	want, endsErr := b.source.ends(ctx, topic)
	topics, err := b.source.admin.ListTopics(ctx, topic)
	if err := errors.Join(endsErr, err); err != nil {
		return err
	}
	parts := make([]kmsg.FetchRequestTopicPartition, partitions)
	for p := range parts {
		parts[p].Default()
		parts[p].Partition, parts[p].PartitionMaxBytes = int32(p), 1<<20
	}
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: parts}}
	began, size := time.Now(), 0
	for want > 0 {
		resp, err := localcluster.Request[*kmsg.FetchResponse](ctx, b.source.Nodes[0], req)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return err
		}
		for _, p := range resp.Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
			n := offsetsIn(p.RecordBatches)
			parts[p.Partition].FetchOffset += n
			want, size = want-n, size+len(p.RecordBatches)
		}
	}
	b.figures.Add(topic, rate, floor, float64(b.mibOf(topic))/time.Since(began).Seconds())
	return b.flushedWrite(topic, size)
}

func (b *bench) flushedWrite(topic string, size int) error {
	file, err := os.CreateTemp(b.source.Home, "write-")
	if err != nil {
		return err
	}
	block, began := bytes.Repeat([]byte("payments"), 1<<20), time.Now()
	for ; size > 0 && err == nil; size -= len(block) {
		_, err = file.Write(block[:min(size, len(block))])
		err = errors.Join(err, file.Sync())
	}
	b.figures.Add(topic, rate, disk, float64(b.mibOf(topic))/time.Since(began).Seconds())
	return errors.Join(err, file.Close(), os.Remove(file.Name()))
}

// offsetsIn counts the offsets of the whole batches in a response.
func offsetsIn(batches []byte) (n int64) {
	const lengthAt, bodyAt, lastDeltaAt = 8, 12, 23
	for len(batches) >= lastDeltaAt+4 {
		size := bodyAt + int(binary.BigEndian.Uint32(batches[lengthAt:]))
		if size > len(batches) {
			break
		}
		n += int64(binary.BigEndian.Uint32(batches[lastDeltaAt:])) + 1
		batches = batches[size:]
	}
	return n
}
