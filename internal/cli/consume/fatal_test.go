package consume

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAProxyThatHangsUpIsAnOutage(t *testing.T) {
	if err := fatal(kgo.NewErrFetch(fmt.Errorf("metadata: %w", &kgo.ErrFirstReadEOF{}))); err != nil {
		t.Errorf("the run ends with %v", err)
	}
	if fatal(kgo.NewErrFetch(kerr.SaslAuthenticationFailed)) == nil {
		t.Error("a failed login does not end the run")
	}
}
