package main

func groupExpectations() []expectation {
	const soon = "The assignment is computed at once in a group of up to 100 members. Kafka 4.4 always does so at " +
		"intervals, and an empty group counts as assigned."
	const begins = "Where a subscribed group has no offset, OffsetFetch returns the log start if no record is older " +
		"than the subscription, so that a consumer skips none. Kafka returns -1."
	return []expectation{
		{"group-offsets", []string{"*. fetch *", "*. committed of *"}, "*1 code 0 at -1 *", "*1 code 0 at 0 *", 4, begins},
		{"group-new", []string{"*. fetch *", "*. committed of *"}, "*1 code 0 at -1 *", "*1 code 0 at 0 *", 15, begins},
		{"group-mixed", []string{"*. committed of *"}, "*1 code 0 at -1 *", "*1 code 0 at 0 *", 2, begins},
		{"group-admin", []string{"delete: *. delete v3 *"}, "code *, text false", "code *, text true", 3,
			"DeleteGroups version 3 returns a message with each error. Kafka returns only the code."},
		{"group-new", []string{"join: *. first epoch"}, "2", "1", 1,
			"A group begins with epoch 1. Kafka raises the epoch of a new group twice, for its member and for its topics."},
		{"group-new", []string{"regex: *. A join"}, "*, assignment []", "*, assignment [*", 1,
			"A subscription by regular expression is resolved at once. Kafka resolves it after the first response."},
		{"group-new", []string{"leave: *. describe new"}, "*, assigned E+1 *", "*, assigned E+0 *", 1, soon},
		{"group-new", []string{"two members: *. B join"}, "*, epoch E+0, *", "*, epoch E+1, *", 1, soon},
		{"group-mixed", []string{"standard assignor with user data: *. A join"}, "code 69, *", "code 0, *", 1,
			"A group with one of the four standard assignors can move to the consumer protocol even if its assignments carry " +
				"user data, as with librdkafka's cooperative-sticky. Kafka takes user data for a sign of a custom assignor and " +
				"rejects the new member."},
		{"group-mixed", []string{"downgrade during a rebalance: *. X heartbeat *"}, "code 22", "code 27", 1,
			"A group returns to the classic protocol only after its rebalance. Kafka converts it at once, so a classic member " +
				"at an older epoch loses its partitions without a commit, and their records are read twice."},
		{"group-mixed", []string{"offsets: *. offset v3 *"}, "code 0", "code 22", 1,
			"A member's transaction cannot commit a partition that is assigned to another member. Kafka accepts that, and " +
				"both members process the records."},
	}
}
