package failfast

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestCoordinatorIsLookedUpAgainWhileANodeIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		dial := fmt.Errorf("unable to dial: %w", silent("frozen:1"))

		errs := []error{dial, &kadm.ShardErrors{Errs: []kadm.ShardError{{Err: dial}}}, kerr.GroupAuthorizationFailed}
		attempts := 0
		got, err := Coordinator(ctx, func() (int, error) {
			attempts++
			return attempts, errs[attempts-1]
		})
		if got != 3 || !errors.Is(err, kerr.GroupAuthorizationFailed) {
			t.Errorf("attempt %d: %v", got, err)
		}

		_, err = Coordinator(ctx, func() (int, error) { return 0, dial })
		if ctx.Err() == nil || !errors.Is(err, dial) {
			t.Errorf("with the context at %v: %v", ctx.Err(), err)
		}
	})
}
