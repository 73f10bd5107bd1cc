package telemetry

import "testing"

func TestOfferFor(t *testing.T) {
	for want, clients := range map[Offer][][2]string{
		Subscription: {{"", ""}, {"kgo", "1.20.0"}, {javaClient, "3.9.1"}, {javaClient, "3.10.0"},
			{javaClient, "4.4.0-SNAPSHOT"}, {javaClient, "8.0.0-ccs"}},
		Empty: {{"my-program", "4.0.0"}, {"sarama", "1.45.0"}},
		Hidden: {{"librdkafka", "2.5.0"}, {"confluent-kafka-python", "2.10.0-rdkafka-2.10.0"}, {javaClient, "3.7.1"},
			{javaClient, "3.9.0"}, {javaClient, "3.8.0.7.3.1"}, {javaClient, "7.7.0-ccs"}, {javaClient, "7.8.0-12-ce"},
			{javaClient, "unknown"}},
	} {
		for _, c := range clients {
			if got := OfferFor(c[0], c[1]); got != want {
				t.Errorf("%q: offer %d, want %d", c, got, want)
			}
		}
	}
}

func FuzzJavaVersion(f *testing.F) {
	f.Add("0-ccs")
	f.Add("99999999999999999999..")
	f.Fuzz(func(t *testing.T, rest string) {
		if OfferFor(javaClient, rest) == Empty || OfferFor(javaClient, "3.8."+rest) != Hidden {
			t.Errorf("a version with %q lists the requests to a client that may hang", rest)
		}
	})
}
