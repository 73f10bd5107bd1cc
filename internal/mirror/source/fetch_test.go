package source

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// scripted starts a broker 1 that gives these responses to Fetch, and returns its address.
func scripted(t *testing.T, fetches ...*kmsg.FetchResponse) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	script := make(chan kmsg.Response, len(fetches))
	for _, resp := range fetches {
		script <- resp
	}
	respond := func(key kmsg.Key) kmsg.Response {
		switch key {
		case kmsg.Fetch:
			return <-script
		case kmsg.Metadata:
			port := int32(l.Addr().(*net.TCPAddr).Port)
			return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: port}}}
		}
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{ // those without tags in the header
			{ApiKey: kmsg.Fetch.Int16(), MaxVersion: 11}, {ApiKey: kmsg.Metadata.Int16(), MaxVersion: 8},
			{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 3},
		}}
	}
	serve := func(c net.Conn) {
		defer func() { _ = c.Close() }()
		for size := uint32(0); binary.Read(c, binary.BigEndian, &size) == nil; {
			req := make([]byte, size)
			if _, err := io.ReadFull(c, req); err != nil {
				return
			}
			resp := respond(kmsg.Key(binary.BigEndian.Uint16(req)))
			resp.SetVersion(int16(binary.BigEndian.Uint16(req[2:])))
			body := resp.AppendTo(req[4:8])
			_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serve(c)
		}
	}()
	return l.Addr().String()
}

func TestEmptyResponseDoesNotPassForTheEnd(t *testing.T) {
	addr := scripted(t, &kmsg.FetchResponse{ThrottleMillis: 1}, &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{
		Topic: "pay", Partitions: []kmsg.FetchResponseTopicPartition{{HighWatermark: 9, RecordBatches: batchAt(0, "a")}},
	}}})
	c := must(New(kgo.SeedBrokers(addr)))
	defer c.Close()
	f := must(c.NewFetcher())
	defer f.Close()
	got := must(f.Fetch(t.Context(), &Metadata{}, 1, []Want{{pay0, 0}, {pay1, 0}}, Limits{}))
	if got[0].Next != 1 || got[0].End != 9 || got[1].Err == nil {
		t.Errorf("next %d, end %d; the omitted partition: %v", got[0].Next, got[0].End, got[1].Err)
	}
}
