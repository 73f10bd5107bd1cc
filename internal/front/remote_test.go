package front

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// respondingWith is a peer that responds to the first request with these bytes.
func respondingWith(response []byte) Remote {
	return Remote{Addrs: []string{"peer.test:9092"}, Dial: func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() {
			_, _ = theirs.Read(make([]byte, 1000))
			_, _ = theirs.Write(response)
			_, _ = io.Copy(io.Discard, theirs)
		}()
		return ours, nil
	}}
}

func TestConnectRejects(t *testing.T) {
	body := (&kmsg.ApiVersionsResponse{Version: 3, FinalizedFeaturesEpoch: -1}).AppendTo([]byte{0, 0, 0, 1})
	untagged := append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
	if _, err := Connect(t.Context(), respondingWith(untagged)); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a broker without the private tags: %v", err)
	}
	addrs := []string{"peer.test:9092"}
	for want, r := range map[string]Remote{
		"check the port":    respondingWith([]byte("HTTP/1.1 400 Bad Request\r\n\r\n")),
		"no address":        {},
		"not HOST:PORT":     {Addrs: []string{"peer.test"}},
		"unknown mechanism": {Addrs: addrs, User: "u", Password: "p", Mechanism: "GSSAPI"},
		"and a password":    {Addrs: addrs, User: "u"},
	} {
		if _, err := Connect(t.Context(), r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
