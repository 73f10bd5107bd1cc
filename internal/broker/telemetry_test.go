package broker

import (
	"slices"
	"testing"

	"sekali/internal/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyClientsThatCopeAreAskedForMetrics(t *testing.T) {
	n := start(t, nil)
	for _, tc := range []struct {
		software, version string
		listed, asked     bool
	}{
		{"confluent-kafka-python", "2.5.0-rdkafka-2.5.0", false, false},
		{"apache-kafka-java", "3.8.0", false, false},
		{"my-program", "2.5.0", true, false},
		{"apache-kafka-java", "3.9.1", true, true},
	} {
		c := n.dial()
		keys := call[*kmsg.ApiVersionsResponse](t, c,
			&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: tc.software, ClientSoftwareVersion: tc.version}).ApiKeys
		listed := slices.ContainsFunc(keys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == wire.KeyGetTelemetrySubscriptions || k.ApiKey == wire.KeyPushTelemetry
		})
		sub := call[*kmsg.GetTelemetrySubscriptionsResponse](t, c, &kmsg.GetTelemetrySubscriptionsRequest{})
		if listed != tc.listed || (len(sub.RequestedMetrics) > 0) != tc.asked {
			t.Errorf("%+v: listed %v, asked for %q", tc, listed, sub.RequestedMetrics)
		}
	}
}

// nullPush is a push without metrics as librdkafka up to 2.10 encodes it.
type nullPush struct{ *kmsg.PushTelemetryRequest }

func (p nullPush) AppendTo(dst []byte) []byte {
	dst = p.PushTelemetryRequest.AppendTo(dst)
	dst[len(dst)-2] = 0 // the length of the metrics, before the tag section
	return dst
}

func TestNullMetricsCountAsEmpty(t *testing.T) {
	c := start(t, nil).dial()
	sub := call[*kmsg.GetTelemetrySubscriptionsResponse](t, c, &kmsg.GetTelemetrySubscriptionsRequest{})
	push := nullPush{&kmsg.PushTelemetryRequest{ClientInstanceID: sub.ClientInstanceID,
		SubscriptionID: sub.SubscriptionID}}
	if code := call[*kmsg.PushTelemetryResponse](t, c, push).ErrorCode; code != 0 {
		t.Errorf("code %d", code)
	}
}
