package advice

import "testing"

func TestAdviceAboutAnotherClusterGetsNoFlags(t *testing.T) {
	c := Connection{Flags: " -b target:1", TakesFlags: func(string) bool { return true }, Other: "the source"}
	for text, want := range map[string]string{
		"no quorum; see sekali cluster status":    "no quorum; see sekali cluster status -b target:1",
		"the source: denied; see sekali acl list": "the source: denied; see sekali acl list",
	} {
		if got := c.Complete(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
