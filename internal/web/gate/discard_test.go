package gate

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

func TestRejectionReachesAClientThatIsSending(t *testing.T) {
	const size = 32 << 20 // more than the sockets buffer
	var open []net.Conn
	t.Cleanup(func() { // after the gate's, which must not wait for the missing body
		for _, c := range open {
			must(t, c.Close())
		}
	})
	b := start(t, func(*Config) {})
	for _, sent := range []int{size, 0} {
		c, err := net.Dial("tcp", b.addr)
		must(t, err)
		open = append(open, c)
		_, err = fmt.Fprintf(c, "POST /who HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", size)
		must(t, err)
		_, err = c.Write(make([]byte, sent))
		must(t, err)
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		must(t, err)
		body, err := io.ReadAll(resp.Body)
		must(t, errors.Join(err, resp.Body.Close()))
		if resp.StatusCode != 415 || !strings.Contains(string(body), "unsupported-media-type") {
			t.Errorf("after %d bytes: %s %s", sent, resp.Status, body)
		}
	}
}
