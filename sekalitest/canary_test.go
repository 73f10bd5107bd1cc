package sekalitest_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each fault is planted in a copy of the worker's code, and a test must then find records doubled or lost.
func TestCanaryProcess(t *testing.T) {
	for _, p := range []struct{ name, file, right, wrong, test string }{
		{"no condition", "front/claim.go", "AttachFrom(&p.UnknownTags,", "AttachFrom(new(kmsg.Tags),",
			"TestTwoWorkersUnderFaults"},
		{"offset too far", "front/worker/partitions.go", "p.records[room].At.Offset", "p.next", "TestTwoWorkersUnderFaults"},
		{"old records in a new topic", "front/worker/worker.go", "	shares := w.nextShares()",
			"w.input, _ = w.Caller.Topic(ctx, w.Topic); shares := w.nextShares()", "TestWorkerDropsWhatItRead"},
	} {
		t.Run(p.name, func(t *testing.T) {
			file := filepath.Join("../internal", p.file)
			text, err := os.ReadFile(file)
			if err != nil || strings.Count(string(text), p.right) != 1 {
				t.Fatalf("%s must have %q once: %v", file, p.right, err)
			}
			if os.Getenv("SEKALI_SIZE") != "full" {
				t.Skip("SEKALI_SIZE=full builds and runs it")
			}
			planted, overlay := filepath.Join(t.TempDir(), "planted.go"), filepath.Join(t.TempDir(), "overlay.json")
			list, err := json.Marshal(map[string]any{"Replace": map[string]string{file: planted}})
			if err := errors.Join(err, os.WriteFile(overlay, list, 0o600),
				os.WriteFile(planted, []byte(strings.Replace(string(text), p.right, p.wrong, 1)), 0o600)); err != nil {
				t.Fatal(err)
			}
			out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay,
				"-run", p.test+"/seed=[0-5]$").CombinedOutput()
			if !strings.Contains(string(out), "the output is not exact") {
				t.Errorf("the fault went unnoticed: %v\n%s", err, out)
			}
		})
	}
}
