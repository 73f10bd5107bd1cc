package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/sekalitest"
)

func TestAdviceRepeatsTheFlagsOfTheConnection(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	file := filepath.Join(t.TempDir(), "my client.properties")
	ok(t, os.WriteFile(file, []byte("security.protocol=PLAINTEXT\n"), 0o600))

	flags := " -b " + b.Addrs()[0] + " --command-config '" + file + "'"
	run := func(input, words string) (out, errs string) {
		_, out, errs = command(input, append(strings.Fields(words), "-b", b.Addrs()[0], "--command-config", file)...)
		return out, errs
	}

	_, errs := run("", "topic create t")
	wantParts(t, errs, "see: sekali topic describe"+flags+" t")

	run("", "topic alter t --set sekali.protected=true")
	_, errs = run("", "topic delete t") // the broker words this advice
	wantParts(t, errs, "sekali topic alter"+flags+" t --set sekali.protected=false")

	run("", "queue create q --topic t")
	run("", "queue pause q")
	out, _ := run("", "queue describe q")
	wantParts(t, out, "sekali queue resume"+flags)

	const record = "run: sekali topic list\n"
	run(record, "produce t")
	if out, _ := run("", "consume t -e"); out != record {
		t.Errorf("consumed %q, want %q", out, record)
	}
}
