package shell

import (
	"os/exec"
	"strings"
	"testing"
)

func TestAShellGetsEachNameAsOneWord(t *testing.T) {
	for _, name := range []string{"pay-1", "", "a b", "a'b$x", "$(id)`id`;*", "é\\", "a\n!\x01\xff", "a\u202eb",
		"-g", "-a b"} {
		want := name + "|--topic|" + name + "|"
		if strings.HasPrefix(name, "-") {
			want = "--topic=" + name + "|--|" + name + "|"
		}

		line := Command("printf '%s|'", name, Flag("--topic", name))
		got, err := exec.CommandContext(t.Context(), "bash", "-c", line).Output()
		if err != nil || string(got) != want || strings.ContainsAny(line, "\n\x01\u202e") {
			t.Errorf("%s prints %q, %v; want %q", line, got, err, want)
		}
	}
}
