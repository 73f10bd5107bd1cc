package auth

import "testing"

func TestACLsWithoutEffect(t *testing.T) {
	for want, all := range map[bool][][3]string{
		true: {{"User:al", "*", "*"}, {"User:*", "::1", "a.b"}, {"User:al", "10.0.0.0/8", "t"}},
		false: {{"user:al", "*", "t"}, {"User:al", "localhost", "t"}, {"User:al", "[::1]", "t"},
			{"User:al", "127.0.0.1 ", "t"}, {"User:al", "0.0.0.0", "t"}, {"User:al", "10/8", "t"}, {"User:al", "*", "pay*"}},
	} {
		for _, c := range all {
			b := Binding{Type: Topic, Name: c[2], Pattern: Literal, Principal: c[0], Host: c[1], Operation: Read,
				Permission: Deny}
			if err := b.CheckEffect(); (err == nil) != want {
				t.Errorf("%q: %v", c, err)
			}
		}
	}
}
