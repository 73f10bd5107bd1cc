package main

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// planFlags are those of a command that only shows its plan unless it is told to carry it out.
type planFlags struct {
	Execute bool `name:"execute" xor:"do" help:"Do it; without this flag nothing changes."`
	DryRun  bool `name:"dry-run" xor:"do" help:"Only show what --execute would do; the default."`
	JSON    bool `name:"json" help:"JSON instead of a table."`
}

// show prints the plan, or what became of it: lines as JSON, or else the table.
func (f *planFlags) show(io streams, lines any, head []string, rows [][]string) (err error) {
	if f.JSON {
		err = printJSON(io.out, lines)
	} else {
		err = printTable(io.out, head, rows)
	}

	if !f.Execute {
		fmt.Fprintln(io.err, "Nothing was changed; to do it, add --execute.")
	}
	return err
}

// planStep is the part of a plan's line that concerns every plan.
type planStep struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Executed  bool   `json:"executed"`
	Error     string `json:"error,omitempty"`
}

var errUnconfirmed = errors.New("no response; the change may still take effect")

// deniedWhole reports whether an ACL has rejected a whole request, so that none of its steps can take effect.
func deniedWhole(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed)
}

// settle records the step's result, and returns its error with the partition's name.
func (s *planStep) settle(responded bool, err error) error {
	if !responded {
		err = errUnconfirmed
	}

	s.Executed = err == nil
	if s.Executed {
		return nil
	}
	s.Error = err.Error()
	return fmt.Errorf("%s-%d: %w", cell(s.Topic), s.Partition, err)
}

// row puts cells between the partition and the result; done is the word for success.
func (s *planStep) row(done string, cells ...string) []string {
	if s.Error != "" {
		done = "error"
	} else if !s.Executed {
		done = "planned"
	}
	return append(append([]string{s.Topic, fmt.Sprint(s.Partition)}, cells...), done)
}

// changeReport prints what a command has changed: a line each at once, or with --json one array at the end.
type changeReport struct {
	JSON bool `name:"json" help:"JSON instead of text."`

	changes []reportedChange
}

type reportedChange struct {
	Name   string `json:"name"`
	Base64 string `json:"name_base64,omitempty"`
	Result string `json:"result"`
}

func (r *changeReport) report(io streams, name, result, format string, args ...any) {
	if r.JSON {
		r.changes = append(r.changes, reportedChange{name, exactName(name), result})
	} else {
		fmt.Fprintf(io.out, format, args...)
	}
}

// finish is deferred by Run, so that the changes before an error are listed too.
func (r *changeReport) finish(io streams, err *error) {
	if r.JSON {
		*err = errors.Join(*err, printJSON(io.out, append([]reportedChange{}, r.changes...)))
	}
}
