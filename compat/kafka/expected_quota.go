package main

func quotaExpectations() []expectation {
	return []expectation{
		{"invalid-quotas", []string{"long name"}, "*: code 0", "*: code 42", 1,
			"A name in a quota has at most 1,000 bytes, which bounds what is kept of the client ids that clients choose."},
		{"invalid-quotas", []string{"after an entity twice"}, "code 0, user=*", "code 0, ", 1,
			"An entity that a request names twice gets INVALID_REQUEST and stays as it was. Kafka returns that error " +
				"too, but stores the first entry."},
	}
}
