package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// stepsMax is how often a harmed node may exit and ask for a step.
const stepsMax = 3

// The steps that a node may advise. What it wants removed or emptied is moved aside too, and so kept for a diagnosis.
const (
	startAgain = "start again"
	repair     = "check --repair"
	moveAside  = "move aside " // and a path below the data directory, or everything
	everything = "the data directory"
)

var (
	trace     = regexp.MustCompile(`(?m)^(panic: |fatal error: |unexpected fault address|goroutine \d+ .*\[).*`)
	namesFile = regexp.MustCompile(`sekali\.[a-z]+|meta\.properties|-checkpoint|data directory`)
	advice    = regexp.MustCompile(`(?i)(start th(?:is|e) node again)|(--repair)|` +
		`\b(empty (?:it|this one)|(?:empty|move) (?:the|this|its) [a-z' ]*directory|move this one aside)|` +
		`\b(?:re)?move (\S*[./]\S*\w)`)
)

// advised returns the first step that a message names and that has not been tried.
func advised(message, dir string, tried []string) (string, error) {
	if !strings.Contains(message, dir) && !namesFile.MatchString(message) {
		return "", errors.New("names no file")
	}
	for _, m := range advice.FindAllStringSubmatch(message, -1) {
		path := strings.TrimPrefix(m[4], dir+"/")
		step := moveAside + path
		switch {
		case m[1] != "":
			step = startAgain
		case m[2] != "":
			step = repair
		case m[3] != "" || path == dir:
			step = moveAside + everything
		case !filepath.IsLocal(path):
			return "", errors.New("names a path outside its directory")
		}
		if !slices.Contains(tried, step) {
			return step, nil
		}
	}
	return "", errors.New("names no step that helps")
}

// lastMessage is what a daemon printed as it exited.
func lastMessage(log string) string {
	log = "\n" + strings.TrimSpace(log)
	return log[max(strings.LastIndex(log, "\nsekali: "), strings.LastIndex(log, "\ntime="))+1:]
}

// tend acts as an operator who does just what a node says. Only the harmed node may exit.
func (r *round) tend(ctx context.Context) error {
	for _, n := range r.cluster.Nodes {
		if !n.Exited() {
			continue
		}
		if r.traces() != nil {
			return fmt.Errorf("node %d has crashed", n.ID)
		}
		message := lastMessage(n.Tail())
		r.note("node %d has exited: %s", n.ID, message)
		if n != r.harmed {
			return fmt.Errorf("%w: node %d: %s", errExit, n.ID, message)
		}
		step, err := advised(message, n.Dir, r.steps)
		if err == nil && len(r.steps) == stepsMax {
			err = errors.New("still does not start")
		}
		if err != nil {
			return fmt.Errorf("%w: node %d %w: %s", errAdvice, n.ID, err, message)
		}
		r.steps = append(r.steps, step)
		if err := errors.Join(r.follow(ctx, step), n.Start()); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) follow(ctx context.Context, step string) error {
	switch step {
	case repair: // the next start shows whether it has helped
		out, err := exec.CommandContext(ctx, *binary, "check", "--repair", "--yes", r.harmed.Dir).CombinedOutput()
		if r.note("%s: %v\n%s", step, err, out); trace.Match(out) {
			return fmt.Errorf("%w: %s: %s", errCrash, step, trace.Find(out))
		}
		return nil
	case startAgain:
		return nil
	case moveAside + everything:
		step = moveAside
	}
	return as(errAdvice, os.Rename(filepath.Join(r.harmed.Dir, strings.TrimPrefix(step, moveAside)),
		filepath.Join(r.dir, fmt.Sprint("aside-", len(r.steps)))))
}

// traces looks for a panic or a fault in all lives of all nodes.
func (r *round) traces() error {
	for _, n := range r.cluster.Nodes {
		log, err := os.ReadFile(n.Log)
		if err != nil {
			return err
		}
		if line := trace.Find(log); line != nil {
			return fmt.Errorf("%w: node %d: %s", errCrash, n.ID, line)
		}
	}
	return nil
}
