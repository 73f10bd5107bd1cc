package metrics

import "sekali/internal/cluster/heal"

func (s samples) healing(h heal.Stats) {
	s.gauge("sekali_heal_damaged_replicas", "Replicas on this node that are damaged or do not open.", h.Damaged)
	s.counter("sekali_heal_ranges_found_total", "Damaged ranges of offsets found in this node's replicas.", h.Found)
	s.counter("sekali_heal_ranges_healed_total", "Damaged ranges whose batches were restored.", h.Healed)
	s.counter("sekali_heal_ranges_given_up_total",
		"Damaged ranges that were skipped after an operator had accepted their loss.", h.GivenUp)
	s.counter("sekali_heal_sent_bytes_total", "Bytes of batches sent to heal other nodes' replicas.", h.BytesSent)
	s.counter("sekali_heal_received_bytes_total", "Bytes of batches received to heal replicas.", h.BytesReceived)
}
