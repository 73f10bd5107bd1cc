//go:build race

package sekali_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"sekali"
)

func TestALentRecordThatIsKeptIsARace(t *testing.T) {
	const variable = "SEKALI_TEST_KEEPS_LENT"
	if os.Getenv(variable) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), variable+"=1")
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), "DATA RACE") {
			t.Fatalf("no race is reported: %v\n%s", err, out)
		}
		return
	}
	b := open(t)
	b.topic("t", 1, nil)
	b.put("t", value("a"))
	var kept []byte
	_, err := b.Scan(b.ctx, at("t", 0), sekali.ScanOptions{}, func(r *sekali.Lent) error {
		kept = r.Value
		return nil
	})
	b.is("scan", err, nil)
	for kept[0] == 'a' {
		time.Sleep(time.Millisecond)
	}
}
