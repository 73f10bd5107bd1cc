package pipeline

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"sekali/bench/internal/suite"
)

const (
	traceSeconds = 5
	tracesMax    = 24 // of a node
)

// trace is an execution trace of a node.
type trace struct {
	span
	content []byte
}

// traceNode takes one execution trace after the other until ctx ends. It saves those during which, or soon after
// which, a payment's wait exceeded slow. The others never reach the disk, where they would disturb the run.
func (w *watch) traceNode(ctx context.Context, id int32, slow time.Duration) error {
	var previous trace
	for saved := 0; saved < tracesMax && ctx.Err() == nil; {
		next := trace{span: span{first: time.Now().Unix()}}
		content, err := suite.FromAdmin(ctx, w.adminAddrs[id-1], fmt.Sprint("/debug/pprof/trace?seconds=", traceSeconds))
		if err == nil {
			next.content, next.last = content, time.Now().Unix()
		} else {
			time.Sleep(time.Second) // the node is down
		}

		longest, _ := w.peak(longestColumn, span{previous.first, previous.last + 1})
		if previous.content != nil && longest > float64(slow.Milliseconds()) {
			name := fmt.Sprintf("%s-node%d.trace", time.Unix(previous.first, 0).UTC().Format("150405"), id)
			if err := os.WriteFile(filepath.Join(w.keep, name), previous.content, 0o644); err != nil {
				return err
			}
			saved++
		}
		previous = next
	}
	return nil
}
