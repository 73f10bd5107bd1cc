package fronttag

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzOrder(f *testing.F) {
	var sample kmsg.Tags
	Order{Held: 7, Stalled: true, Keys: []WaitingKey{{1, 2, 3}, {4, 5, 6}}}.Attach(&sample)
	b, _ := findNumber(&sample, orderTag)
	f.Add(b)

	f.Fuzz(func(t *testing.T, b []byte) {
		var given, again kmsg.Tags
		given.Set(orderTag, b)
		o := OrderOf(&given)

		o.Attach(&again)
		if got := OrderOf(&again); again.Len() > 0 && !reflect.DeepEqual(got, o) {
			t.Errorf("%+v became %+v", o, got)
		}
	})
}
