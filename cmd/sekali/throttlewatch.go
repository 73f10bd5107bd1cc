package main

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// noticeableThrottle is the sum of throttle times from which even a successful command mentions them.
const noticeableThrottle = time.Second

// throttleWatch collects the throttle times of a command's clients, which wait them out silently.
type throttleWatch struct {
	mu           sync.Mutex
	sum, longest time.Duration
	notice       func(text string)
	reported     string
}

// notify has the throttling reported as soon as it is noticeable, for commands that run long.
func (w *throttleWatch) notify(notice func(text string)) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notice = notice
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (w *throttleWatch) OnBrokerThrottle(_ kgo.BrokerMetadata, wait time.Duration, _ bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sum = min(w.sum+wait, noticeableThrottle)
	w.longest = max(w.longest, wait)
	if w.notice != nil && w.reported == "" && w.sum >= noticeableThrottle {
		w.reported = w.text()
		w.notice(w.reported)
	}
}

// report ends a command's output with what has not been reported yet.
func (w *throttleWatch) report(out io.Writer, failed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notice = nil

	mayExplainFailure := failed && w.sum > 0 && w.reported != w.text()
	unreported := w.sum >= noticeableThrottle && w.reported == ""
	if mayExplainFailure || unreported {
		fmt.Fprintln(out, "sekali:", w.text())
	}
}

func (w *throttleWatch) text() string {
	return fmt.Sprintf("a quota throttles this client, for up to %v at a time; see: sekali quota list", w.longest)
}
