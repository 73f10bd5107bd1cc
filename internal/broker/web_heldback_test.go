package broker

import (
	"bufio"
	"testing"
)

func TestHTTPEventsSayWhatHoldsThemBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, withHTTP)
		c.producer(txnProtocols[0], "open").write("pending", "t2")

		w := c.node(1).webClient()
		resp, err := w.open("GET /v1/topics/t2/events?from=earliest", nil)
		w.must(err)
		defer func() { _ = resp.Body.Close() }()

		lines := bufio.NewScanner(resp.Body)
		for n := 0; n < 6 && lines.Scan(); n++ { // two heartbeats
			if lines.Text() == ": an open transaction holds back partition 0" {
				return
			}
		}
		t.Errorf("the stream has not told of the transaction: %v", lines.Err())
	})
}

func TestAnEmptyTakeNamesWhatHoldsItBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, withHTTP)
		c.producer(txnProtocols[0], "open").write("pending", "t2")

		w := c.node(1).webClient()
		w.insist(postQueue+"take", `{"topic": "t2"}`)
		w.want(200, `"held_back_by":"the open transaction \"open\"","records":[]`, postQueue+"take", `{"topic": "t2"}`)
	})
}
