package gate

import (
	"context"
	"io"
	"net/http"
	"time"
)

// discardMax is how much of a rejected request's body is read and dropped.
const discardMax = 64 << 20

// discardBody sends a rejection, and then reads the rest of the request. Many clients look at the response only after
// they have sent everything, and would see a broken connection in its place. The request's read timeout still applies.
func discardBody(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	if control.Flush() != nil {
		return
	}

	stop := context.AfterFunc(r.Context(), func() { _ = control.SetReadDeadline(time.Unix(1, 0)) }) // the gate closes
	defer stop()
	_, _ = io.CopyN(io.Discard, r.Body, discardMax) // net/http closes the connection if anything is left
}
