package telemetry

import (
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// PushBytesMax is the size limit of the metrics in one push.
const PushBytesMax = 64 << 10

const recordPrefix = "org.apache.kafka.producer.record."

// subscribed are the prefixes of the one subscription.
var subscribed = []string{recordPrefix + "retry.", recordPrefix + "error.", recordPrefix + "send."}

// instance is the last accepted push of one client instance.
type instance struct {
	id         [16]byte
	at         time.Duration
	metrics    Metrics
	subscribed bool // it fetched the subscription since, so its next push may come at any time
	terminated bool
}

// subscriptionID depends on nothing but its arguments, so every node with the same interval accepts the same pushes.
func subscriptionID(interval time.Duration, id [16]byte) int32 {
	return int32(crc32.ChecksumIEEE(fmt.Appendf(id[:], "%d %q", interval.Milliseconds(), subscribed)))
}

// Subscribe responds to GetTelemetrySubscriptions. It adds nothing to the table.
func (t *Table) Subscribe(
	c Client, req *kmsg.GetTelemetrySubscriptionsRequest,
) *kmsg.GetTelemetrySubscriptionsResponse {
	id := req.ClientInstanceID
	if id == [16]byte{} {
		_, _ = rand.Read(id[:]) // never fails

		// These bits make it a random UUID of version 4.
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	}

	t.mu.Lock()
	if r := t.rows[c.Key()]; r != nil {
		if in := r.instance(id); in != nil {
			in.subscribed = true
		}
	}
	t.mu.Unlock()

	resp := req.ResponseKind().(*kmsg.GetTelemetrySubscriptionsResponse)
	resp.ClientInstanceID, resp.SubscriptionID = id, subscriptionID(t.interval, id)
	resp.PushIntervalMillis = int32(t.interval.Milliseconds())
	resp.TelemetryMaxBytes = PushBytesMax
	resp.RequestedMetrics = subscribed
	return resp
}

// Push takes a PushTelemetry request, or returns why it is rejected. It keeps nothing of req.
func (t *Table) Push(c Client, req *kmsg.PushTelemetryRequest) *kerr.Error {
	switch {
	case req.ClientInstanceID == [16]byte{}:
		return kerr.InvalidRequest
	case req.SubscriptionID != subscriptionID(t.interval, req.ClientInstanceID):
		return kerr.UnknownSubscriptionID
	case req.CompressionType != 0:
		return kerr.UnsupportedCompressionType
	case len(req.Metrics) > PushBytesMax:
		return kerr.TelemetryTooLarge
	}
	metrics, err := parse(req.Metrics)
	if err != nil {
		return kerr.InvalidRecord
	}

	key := c.Key()
	t.mu.Lock()
	defer t.mu.Unlock()

	now := t.clk.Mono()
	r := t.touch(key, c, now)
	switch in := r.instance(req.ClientInstanceID); {
	case in == nil:
	case in.terminated:
		return kerr.InvalidRequest
	case !in.subscribed && !req.Terminating && now-in.at < t.interval-t.interval/10: // a tenth for the client's timer
		return kerr.ThrottlingQuotaExceeded
	}

	r.instances = slices.DeleteFunc(r.instances, func(in instance) bool { return in.id == req.ClientInstanceID })
	if len(r.instances) == instancesMax {
		r.instances = slices.Delete(r.instances, 0, 1)
	}
	r.instances = append(r.instances,
		instance{id: req.ClientInstanceID, at: now, metrics: metrics, terminated: req.Terminating})
	if metrics != (Metrics{}) {
		r.producer = true
		r.notePush(t.reports(r, now), now)
	}
	return nil
}

func (r *row) instance(id [16]byte) *instance {
	for i := range r.instances {
		if r.instances[i].id == id {
			return &r.instances[i]
		}
	}
	return nil
}

// notePush records the sum of the current rates in the history.
func (r *row) notePush(reports []Report, now time.Duration) {
	sum := sumOf(reports)
	if sum.RetryRate.Reported || sum.ErrorRate.Reported {
		s := r.sampleAt(now)
		s.retries, s.errors = float32(sum.RetryRate.N), float32(sum.ErrorRate.N)
		s.pushed = true
	}
}

// freshFor is how long a push stands for its client: until well after the next one is due.
func (t *Table) freshFor() time.Duration { return t.interval + t.interval/2 + Step }

// reports are the fresh pushes of a row.
func (t *Table) reports(r *row, now time.Duration) (out []Report) {
	for _, in := range r.instances {
		if age := now - in.at; age <= t.freshFor() && in.metrics != (Metrics{}) {
			out = append(out, Report{Instance: in.id, Age: age, Metrics: in.metrics})
		}
	}
	return out
}
