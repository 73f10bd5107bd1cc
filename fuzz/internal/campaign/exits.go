package campaign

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

	"sekali/internal/localcluster"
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

// Tend acts as an operator who does just what a node says. Only the harmed node may exit.
func (r *Round) Tend(ctx context.Context) error {
	for _, n := range r.Cluster.Nodes {
		if !n.Exited() {
			continue
		}
		if traces(r.Cluster) != nil {
			return fmt.Errorf("node %d has crashed", n.ID)
		}
		message := lastMessage(n.Tail())
		r.Note("node %d has exited: %s", n.ID, message)
		if n != r.Harmed {
			return fmt.Errorf("%w: node %d: %s", ErrExit, n.ID, message)
		}
		step, err := advised(message, n.Dir, r.exits)
		if err == nil && len(r.exits) == stepsMax {
			err = errors.New("still does not start")
		}
		if err != nil {
			return fmt.Errorf("%w: node %d %w: %s", ErrAdvice, n.ID, err, message)
		}
		r.exits, r.Followed = append(r.exits, step), append(r.Followed, step)
		if err := errors.Join(r.follow(ctx, step), n.Start()); err != nil {
			return err
		}
	}
	return nil
}

func (r *Round) follow(ctx context.Context, step string) error {
	switch step {
	case repair: // the next start shows whether it has helped
		out, err := exec.CommandContext(ctx, r.Daemon, "check", "--repair", "--yes", r.Harmed.Dir).CombinedOutput()
		r.Note("%s: %v\n%s", step, err, out)
		return Crashed(step, out)
	case startAgain:
		return nil
	case moveAside + everything:
		step = moveAside
	}
	return As(ErrAdvice, os.Rename(filepath.Join(r.Harmed.Dir, strings.TrimPrefix(step, moveAside)),
		filepath.Join(r.Dir, fmt.Sprint("aside-", len(r.exits)))))
}

// traces looks for a panic or a fault in all lives of all nodes.
func traces(c *localcluster.Cluster) error {
	for _, n := range c.Nodes {
		log, err := os.ReadFile(n.Log)
		if err != nil {
			return err
		}
		if err := Crashed(fmt.Sprint("node ", n.ID), log); err != nil {
			return err
		}
	}
	return nil
}

// Crashed returns an error if the output of a program has the trace of a panic or a fault.
func Crashed(who string, output []byte) error {
	if line := trace.Find(output); line != nil {
		return fmt.Errorf("%w: %s: %s", ErrCrash, who, line)
	}
	return nil
}
