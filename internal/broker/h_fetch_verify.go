package broker

// checksumVersion is the first version of Fetch that neither kafkajs nor kafka-go sends.
const checksumVersion = 12

// needsVerifying reports whether the node must verify the checksums of what a client reads from an offset on. Other
// clients verify them, and fetch a bad batch again, which is how the log learns of the damage.
func (p *fetchPart) needsVerifying(f *fetch, from int64) bool {
	neverAsksAgain := f.c.s.clustered && f.c.front.Load() // so nothing would heal the batch

	// kafkajs and kafka-go never verify a checksum, and librdkafka only with check.crcs=true.
	trustsBatches := f.c.librdkafka.Load() || f.version < checksumVersion

	return neverAsksAgain || trustsBatches && p.log.Aged(from)
}
