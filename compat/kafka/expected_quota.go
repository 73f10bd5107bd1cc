package main

func quotaExpectations() []expectation {
	return []expectation{
		{"invalid-quotas", []string{"after an entity twice"}, "code 0, user=*", "code 0, ", 1,
			"A quota entity that is named twice gets INVALID_REQUEST and stays as it was. Kafka returns that error " +
				"too, but stores the first entry."},
	}
}
