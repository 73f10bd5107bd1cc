package broker

// needsVerifying reports whether the node must verify the checksums of what a client reads from an offset on.
func (p *fetchPart) needsVerifying(f *fetch, from int64) bool {
	neverAsksAgain := f.c.s.clustered && f.c.front.Load() // so nothing would heal the batch
	return neverAsksAgain || p.log.Aged(from) && !f.c.verifiesBatches()
}

// verifiesBatches reports whether the client is known to verify checksums. It then fetches a bad batch again, which is
// how the log learns of the damage. Others, such as librdkafka, kafkajs and kafka-go, hand the batch to their program.
func (c *conn) verifiesBatches() bool {
	switch c.software {
	case "apache-kafka-java", "kgo", "sarama", "kafka-python":
		return true
	}
	return c.Own()
}
