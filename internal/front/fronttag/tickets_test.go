package fronttag

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzTickets(f *testing.F) {
	f.Add([]byte("short"))
	f.Add([]byte("three tickets, and a little more"[:27]))
	f.Fuzz(func(t *testing.T, b []byte) {
		const most = 2
		var in, out kmsg.Tags
		in.Set(ticketsTag, b)
		AttachTickets(&out, TicketsOf[int64](&in, most)...)

		want := b[:min(len(b)/ticketBytes, most)*ticketBytes]
		if got, _ := findNumber(&out, ticketsTag); !bytes.Equal(got, want) {
			t.Errorf("%x is read as %x", b, got)
		}
	})
}
