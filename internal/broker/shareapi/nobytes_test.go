package shareapi_test

import (
	"testing"

	"sekali/internal/testkit/bubble"
)

func TestAFetchOfNoBytesAcquiresNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 2)
		w := s.worker("a")
		s.expect(w.fetch(1), "0-0:1")
		req := w.request(10, 0)
		req.MaxBytes = 0
		s.expect(w.begin(req)(), "")
		s.expect(w.fetch(1), "1-1:1")
	})
}
