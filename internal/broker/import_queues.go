package broker

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/kafkastate"
	"sekali/internal/storage/store"
)

const (
	queueImportWait    = time.Second // of a fetch
	queueImportRestMin = 50 * time.Millisecond
	queueImportRestMax = 30 * time.Second
)

// queueImport converts the share groups of a directory that came from Kafka, at whichever start finds their topic. It
// then deletes the topic, so that it happens once. Until then no fetch is served, which would fix a group's start.
type queueImport struct {
	s     *Server
	topic store.TopicID
	done  chan struct{}
}

// newQueueImport returns nil if there is nothing to convert. A topic of that name which a client has created is none of
// Kafka's.
func newQueueImport(ctx context.Context, s *Server) (*queueImport, error) {
	t := s.store.Catalog().ByName[kafkastate.Topic]
	if t == nil {
		return nil, nil
	}

	state, _, err := s.meta.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	topics, _, err := store.ReadCatalog(state)
	if !slices.ContainsFunc(topics, func(info store.TopicInfo) bool { return info.ID == t.ID && info.Imported }) {
		return nil, err
	}

	// Fetches of queues are held back until the conversion is done.
	q, fetch := &queueImport{s, t.ID, make(chan struct{})}, s.routes[kmsg.ShareFetch.Int16()]
	fetch.handle = q.hold(fetch.handle)
	s.routes[kmsg.ShareFetch.Int16()] = fetch
	return q, nil
}

func (q *queueImport) pending() bool { return q.s.store.Catalog().ByID[q.topic] != nil }

func (q *queueImport) topicOf(tp share.TP) string {
	if t := q.s.store.Catalog().ByID[tp.ID]; t != nil && int(tp.Partition) < len(t.Partitions) {
		return t.Name
	}
	return ""
}

func (q *queueImport) hold(fetch api.Handler) api.Handler {
	return func(r *api.Request) kmsg.Response {
		if !q.pending() || !clock.SleepUnless(q.s.clk, queueImportWait, q.done) {
			return fetch(r)
		}
		resp := r.Msg.ResponseKind().(*kmsg.ShareFetchResponse)
		resp.ErrorCode = kerr.CoordinatorNotAvailable.Code
		resp.ErrorMessage = new("Kafka's share groups are not imported yet; see the broker's log")
		return resp
	}
}

// run returns when the groups are converted, or the node stops.
func (q *queueImport) run() {
	s := q.s
	ctx, cancel := context.WithCancel(context.Background())
	s.goroutines.Go(func() {
		<-s.stopped
		cancel()
	})

	for rest := queueImportRestMin; q.pending(); rest = min(2*rest, queueImportRestMax) {
		err := kafkastate.Convert(ctx, s.front.As(front.Owner), q.topicOf, s.log)
		if err == nil {
			err = s.store.DeleteTopic(q.topic, s.engine.BeforeDelete)
		}
		if !q.pending() {
			break
		}

		if rest > queueImportWait { // the first attempts meet coordinators that still load
			s.complaints.Warn("queues wait, because Kafka's share groups are not imported yet", "err", err,
				"help", "to give up their progress, delete the topic "+kafkastate.Topic)
		}
		if !s.sleep(rest) {
			return
		}
	}
	close(q.done)
}
