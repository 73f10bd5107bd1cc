package main

func groupExpectations() []expectation {
	const soon = "The assignment is computed at once in a group of up to 100 members. Kafka 4.4 always does so at " +
		"intervals, and an empty group counts as assigned."
	return []expectation{
		{"group-admin", []string{"delete: *. delete v3 *"}, "code *, text false", "code *, text true", 3,
			"An error says what is wrong where the response has room for it."},
		{"group-new", []string{"join: *. first epoch"}, "2", "1", 1,
			"A group begins with epoch 1. Kafka raises the epoch of a new group twice, for its member and for its topics."},
		{"group-new", []string{"regex: *. A join"}, "*, assignment []", "*, assignment [*", 1,
			"A regular expression is resolved at once; Kafka does it after the first response."},
		{"group-new", []string{"leave: *. describe new"}, "*, assigned E+1 *", "*, assigned E+0 *", 1, soon},
		{"group-new", []string{"two members: *. B join"}, "*, epoch E+0, *", "*, epoch E+1, *", 1, soon},
		{"group-mixed", []string{"standard assignor with user data: *. A join"}, "code 69, *", "code 0, *", 1,
			"A group with one of the four standard assignors is upgraded even if its assignments carry user data, as " +
				"those of librdkafka's cooperative-sticky do. Kafka takes any user data for a custom assignor, so " +
				"such a group cannot be rolled."},
		{"group-mixed", []string{"downgrade during a rebalance: *. X heartbeat *"}, "code 22", "code 27", 1,
			"A group is downgraded when its rebalance has ended. Kafka does it at once, so that a classic member that " +
				"is still at an older epoch loses its partitions without a commit, and their records are read twice."},
	}
}
