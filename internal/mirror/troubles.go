package mirror

import (
	"cmp"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"
)

// task is a part of a run that can fail. Causes come before their effects, since the status shows the first failure.
type task int

const (
	taskJournal task = iota
	taskDiscover
	taskMend
	taskDrain
	taskRound
	taskAdvance
	taskHeartbeat
	tasks
)

const logEvery = 10 * time.Second

// troubles keeps the current error of each task, and logs them at a bounded rate.
type troubles struct {
	log    *slog.Logger
	mu     sync.Mutex
	errs   [tasks]error
	logged [tasks]time.Time
}

func (t *troubles) set(of task, err error) {
	t.mu.Lock()
	t.errs[of] = err
	due := err != nil && !errors.Is(err, target.ErrFenced) && time.Since(t.logged[of]) > logEvery
	if due {
		t.logged[of] = time.Now()
	}
	t.mu.Unlock()

	if due {
		t.log.Warn("the mirror is held up", "reason", err)
	}
}

func (t *troubles) first() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.errs[:]...)
}

// misconfigured reports whether an error lasts until somebody changes rights or flags.
func misconfigured(err error) bool {
	_, denied := errors.AsType[*source.RightError](err)
	return denied || errors.Is(err, policy.ErrDenied) || errors.Is(err, policy.ErrNoAuthorizer) ||
		errors.Is(err, errRejected) || errors.Is(err, kerr.TopicAuthorizationFailed) ||
		errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, policy.ErrMirrored) ||
		errors.Is(err, source.ErrOmitted) || errors.Is(err, policy.ErrTooWide)
}

// stopIfFatal ends a run that cannot go on. A mirror that has never worked also ends if it is misconfigured, since
// somebody is setting it up. Later, that is reported, and the other topics go on.
func (r *run) stopIfFatal(err error) {
	fatal := errors.Is(err, journal.ErrFormat) || errors.Is(err, journal.ErrDamaged) || errors.Is(err, errOtherCluster)
	if misconfigured(err) {
		r.locked(func() { fatal = fatal || r.state.Progress.Cuts == 0 })
	}
	if fatal {
		r.stop(err)
	}
}
