package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/alecthomas/kong"

	"sekali/internal/cli/advice"
)

// advising returns the streams on which every advised command, also one in a broker's words, repeats the flags of the
// connection. Records and JSON are data, and stay as they are.
func (s streams) advising(parsed *kong.Context) streams {
	connection := advice.Connection{Flags: givenConnection(parsed), TakesFlags: connects}
	if slices.ContainsFunc(parsed.Flags(), func(f *kong.Flag) bool { return f.Name == "from-config" }) {
		connection.Other = "the source" // the flags are those of the mirror's target
	}
	s.err = connection.Writer(s.err)

	isJSON := func(f *kong.Flag) bool { return f.Name == "json" && parsed.FlagValue(f) == true }
	if parsed.Selected().Name != "consume" && !slices.ContainsFunc(parsed.Flags(), isJSON) {
		s.out = connection.Writer(s.out)
	}
	return s
}

// fileOf returns the file behind one of a command's streams, if it has one.
func fileOf(stream any) (*os.File, bool) {
	if w, writes := stream.(io.Writer); writes {
		stream = advice.Verbatim(w)
	}
	f, ok := stream.(*os.File)
	return f, ok
}

// givenConnection returns the flags on the command line that choose a cluster and a login. None has a secret, since a
// password is in the file that --command-config names. The environment applies to a pasted command by itself.
func givenConnection(parsed *kong.Context) string {
	var addresses []string
	var file string
	for _, given := range parsed.Path {
		switch f := given.Flag; {
		case f == nil:
		case f.Name == "bootstrap":
			addresses, _ = parsed.FlagValue(f).([]string)
		case f.Name == "command-config":
			file, _ = parsed.FlagValue(f).(string)
		}
	}
	return flagWords("-b", strings.Join(addresses, ",")) + flagWords("--command-config", file)
}

// connects reports whether a command takes the flags of a connection.
func connects(command string) bool { return connectingCommands()[command] }

// connectingCommands needs the whole grammar, which is slow to prepare, so it waits until a message advises a command.
var connectingCommands = sync.OnceValue(func() map[string]bool {
	parser, err := newParser(&cli{}, streams{out: io.Discard, err: io.Discard}, func(int) {})
	if err != nil {
		return nil
	}

	all := map[string]bool{}
	for _, leaf := range parser.Model.Leaves(true) {
		name := leaf.Name
		if leaf.Parent.Type == kong.CommandNode {
			name = leaf.Parent.Name + " " + name
		}
		all[name] = slices.ContainsFunc(leaf.Flags, func(f *kong.Flag) bool { return f.Name == "bootstrap" })
	}
	return all
})
