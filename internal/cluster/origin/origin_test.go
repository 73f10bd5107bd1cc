package origin

import "testing"

func TestAnAddressIsKnownInAnySpelling(t *testing.T) {
	for _, c := range []struct {
		addr, listener string
		want           bool
	}{
		{"kafka1:9092", "KAFKA1:9092", true},
		{"kafka1:9092", "kafka1:9099", false},
		{"kafka1:9092", "", false},
		{"localhost:9092", "127.0.0.1:9092", true},
		{"127.0.0.1:9092", ":9092", true},
		{"127.0.0.1:9092", "0.0.0.0:9092", true},
		{"203.0.113.7:9092", "0.0.0.0:9092", false},
		{"203.0.113.7:9092", "127.0.0.1:9092", false},
	} {
		if got := reaches(t.Context(), c.addr, c.listener); got != c.want {
			t.Errorf("%s reaches %q: %v", c.addr, c.listener, got)
		}
	}
}
