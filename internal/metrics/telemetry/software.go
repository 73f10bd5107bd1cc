package telemetry

import (
	"slices"
	"strconv"
	"strings"
)

// Offer is how much of KIP-714 a client is shown. Some released clients abort, disconnect or hang over a subscription,
// so only software that is known to cope is asked for metrics.
type Offer int32

// The offers. A connection that has not named its software has the zero value: the affected clients all name theirs.
const (
	Subscription Offer = iota // ApiVersions lists the requests, and the subscription names metrics
	Empty                     // the requests are listed, and the subscription asks for nothing
	Hidden                    // the requests are not listed either
)

// OfferFor decides by the software name and version of an ApiVersions request (KIP-511).
//
// librdkafka has none of the subscribed metrics. Asked for them, 2.5.0 aborts its process. Programs can give it any
// name, which is why unknown software is asked for nothing.
func OfferFor(software, version string) Offer {
	switch {
	case software == "", software == "kgo", software == javaClient && javaClosesPromptly(version):
		return Subscription
	case software == javaClient, IsLibrdkafka(software):
		return Hidden
	}
	return Empty
}

const javaClient = "apache-kafka-java"

// IsLibrdkafka reports whether a software name is that of librdkafka or one of its bindings.
func IsLibrdkafka(software string) bool {
	return strings.Contains(software, "rdkafka") || strings.HasPrefix(software, "confluent-kafka-")
}

// javaClosesPromptly reports whether a version is known to be free of KAFKA-17731, by which a subscribed consumer's
// close takes 30 s.
func javaClosesPromptly(version string) bool {
	numbers, vendor, _ := strings.Cut(version, "-")
	var parsed []int
	for _, field := range strings.SplitN(numbers, ".", 4) {
		n, err := strconv.Atoi(field)
		if err != nil {
			break
		}
		parsed = append(parsed, n)
	}

	least := []int{3, 9, 1}
	if strings.HasSuffix(vendor, "ccs") || strings.HasSuffix(vendor, "ce") {
		least = []int{8, 0, 0} // Confluent's builds have numbers of their own; this is Kafka 4.0
	}
	return slices.Compare(parsed, least) >= 0
}
