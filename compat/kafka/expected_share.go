package main

func shareExpectations() []expectation {
	const whyCurrent = "A queue's start offset is current. Kafka shows the one from before the latest acknowledgement."
	return []expectation{
		{"share", []string{"acknowledgements: 3. offsets"}, "*, start 0, lag 4", "*, start 1, lag 4", 1, whyCurrent},
		{"share", []string{"acknowledgements: 8. offsets"}, "*, lag 0", "*, start 6, lag 0", 1, whyCurrent},
		{"share", []string{"delivery limit: *. offsets"}, "*, lag 0", "*, start 5, lag 1", 1,
			"A share group keeps a record at a delivery limit that nobody has set, and delivers it again after pauses."},
		{"group-settings", []string{"describe: share.auto.offset.reset"}, "*latest*", "*earliest*", 1,
			"A share group starts at the oldest record by default. Kafka starts at the end."},
		{"group-settings", []string{"describe: share.isolation.level"},
			`*="read_uncommitted"(5)`, `*="read_committed"(5)`, 1,
			"A share group reads only committed records by default. Kafka also delivers aborted records."},
		{"share", []string{"acknowledgements: 7. *"}, "codes [0 0]", "codes [0 121]", 1,
			"An acknowledgement of finished records gets INVALID_RECORD_STATE. Kafka reports success below the start offset."},
		{"share", []string{"bad acknowledgements: 6. *"}, "codes [0 42]", "codes [0 121]", 1,
			"An acknowledgement of a record that was never delivered gets the same error as any other without a lock."},
	}
}
