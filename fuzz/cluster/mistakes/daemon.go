package main

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// What build leaves in its directory.
const (
	daemonFile = "sekali"
	alertsFile = "alerts.yml"
)

//go:embed testdata/shift.go.txt
var shiftSource []byte

// shifted returns the source of the package clock with a real clock that obeys a round's clockFile.
func shifted(source string) (string, error) {
	for right, wrong := range map[string]string{
		"time.Now().UnixMilli()": "time.Now().Add(wallShift()).UnixMilli()",
		"time.Since(c.start)":    "time.Since(c.start) + monoShift()",
	} {
		if strings.Count(source, right) != 1 {
			return "", fmt.Errorf("the real clock must have %q once", right)
		}
		source = strings.Replace(source, right, wrong, 1)
	}
	return source, nil
}

// build writes the daemon of a commit, or else of the working tree, into home, with that version's alert rules.
func build(ctx context.Context, commit, home string) error {
	work := filepath.Join(home, "build")
	tree, err := filepath.Abs(".")
	if err = cmp.Or(err, os.Mkdir(work, 0o700)); err != nil {
		return err
	}
	run := func(name string, args ...string) error {
		if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", name, err, out)
		}
		return nil
	}
	if commit != "" {
		archive := filepath.Join(work, "tree.tar")
		if err := run("git", "archive", "--prefix=tree/", "-o", archive, "--end-of-options", commit); err != nil {
			return err
		}
		if err := run("tar", "-xf", archive, "-C", work); err != nil {
			return err
		}
		tree = filepath.Join(work, "tree")
	}
	overlay, err := writeOverlay(filepath.Join(tree, "internal", "clock"), work)
	if err != nil {
		return err
	}
	rules, err := os.ReadFile(filepath.Join(tree, "docs", alertsFile))
	return errors.Join(err, os.WriteFile(filepath.Join(home, alertsFile), rules, 0o600),
		run("go", "build", "-C", tree, "-trimpath", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay,
			"-o", filepath.Join(home, daemonFile), "./cmd/sekali"), os.RemoveAll(work))
}

// writeOverlay returns the file of an overlay for the package clock in dir.
func writeOverlay(dir, work string) (string, error) {
	source, err := os.ReadFile(filepath.Join(dir, "clock.go"))
	if err != nil {
		return "", err
	}
	changed, err := shifted(string(source))
	replace := map[string]string{}
	for name, text := range map[string][]byte{"clock.go": []byte(changed), "shift.go": shiftSource} {
		replace[filepath.Join(dir, name)] = filepath.Join(work, name)
		err = errors.Join(err, os.WriteFile(filepath.Join(work, name), text, 0o600))
	}
	list, _ := json.Marshal(map[string]any{"Replace": replace}) // strings cannot fail
	overlay := filepath.Join(work, "overlay.json")
	return overlay, errors.Join(err, os.WriteFile(overlay, list, 0o600))
}

// clockFile sets the clocks of a round's daemons and commands. testdata/shift.go.txt reads it.
type clockFile struct {
	path   string
	shifts [16]time.Duration // the time that has passed, and then each node's error by its id
}

// env is the environment for a node. Node 0 always has the right time.
func (c *clockFile) env(node int32) []string {
	return []string{"MISTAKES_CLOCK=" + c.path, fmt.Sprint("MISTAKES_NODE=", node)}
}

// store writes in place, since the processes have the file mapped.
func (c *clockFile) store() error {
	f, err := os.OpenFile(c.path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(f, binary.NativeEndian, c.shifts), f.Close())
}
