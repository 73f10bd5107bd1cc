package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/compat/client"
)

// idTopic gets message ids while the daemon has it.
const idTopic = "moved-ids"

// dropDuplicates leaves batches that have lost some or all of their records, in every codec.
func (m *mover) dropDuplicates() error {
	window := []kadm.AlterConfig{{Name: "sekali.dedup.window.ms", Value: kadm.StringPtr("3600000")}}
	altered, err := m.adm.AlterTopicConfigs(m.ctx, window, idTopic)
	if err == nil {
		err = altered[0].Err
	}
	var want, got []string
	for name, codec := range movedCodecs {
		a, b, c := name+" a", name+" b", name+" c"
		if want = append(want, a, b, c); err == nil {
			err = m.sendIDs(codec, [][]string{{a, b}, {b, a}, {a}, {a, c, b}})
		}
	}
	if err == nil {
		err = m.sendIDs(kgo.NoCompression(), [][]string{{"last"}})
	}
	if err == nil {
		err = client.ReadAll(m.ctx, m.addr, idTopic, kgo.ReadCommitted(), func(r *kgo.Record) {
			got = append(got, string(r.Key))
		})
	}
	if err == nil && !slices.Equal(got, append(want, "last")) {
		err = fmt.Errorf("%s holds %q", idTopic, got)
	}
	return err
}

func (m *mover) sendIDs(codec kgo.CompressionCodec, batches [][]string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(m.addr), kgo.ProducerBatchCompression(codec), kgo.DefaultProduceTopic(idTopic))
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, ids := range batches {
		var records []*kgo.Record
		for _, id := range ids {
			records = append(records, &kgo.Record{Key: []byte(id), Value: make([]byte, 200),
				Headers: []kgo.RecordHeader{{Key: "message-id", Value: []byte(id)}}})
		}
		if err := cl.ProduceSync(m.ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}
