package owner

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "dr/1": true, "a.b-c_D/9223372036854775807": true,
		"dr": false, "dr/": false, "/1": false, "dr/0": false, "dr/01": false, "dr/+1": false, "d r/1": false, "a/b/1": false,
	} {
		if _, ok := Parse(text); ok != want {
			t.Errorf("%q is accepted: %v", text, ok)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("dr/17")
	f.Fuzz(func(t *testing.T, text string) {
		if o, ok := Parse(text); ok && o.String() != text || !ok && o != (Owner{}) {
			t.Fatalf("%q gives %+v, %v", text, o, ok)
		}
	})
}
