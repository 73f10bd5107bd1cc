// Package advice makes the commands that messages advise safe to paste. A command that was run against one cluster
// would otherwise advise commands that act on the default address.
package advice

import (
	"io"
	"regexp"
	"strings"
)

// Connection is how the running command reaches its cluster.
type Connection struct {
	// Flags are those that the user has given for it, each after a space and quoted for a shell.
	Flags string
	// TakesFlags reports whether words such as "topic list" are a command that connects to a cluster.
	TakesFlags func(command string) bool
	// Other, if set, is what messages call a second cluster. Advice that follows it in a text gets no flags.
	Other string
}

// program finds the program's name with the next two words. A name in a path or directly after a quote is a user's
// text, and no advice.
var program = regexp.MustCompile("(?:^|[\\s`(])sekali( [a-z-]+)( [a-z-]+)?")

// namesConnection finds a flag with which a message has chosen a cluster itself.
var namesConnection = regexp.MustCompile(` (-b|--bootstrap|--command-config)[ =]`)

// Complete adds the flags to each command in a text. They directly follow the command's name, because its end cannot be
// told from the rest of a sentence.
func (c Connection) Complete(text string) string {
	var out strings.Builder
	copied := 0

	mentions := program.FindAllStringSubmatchIndex(text, -1)
	for i, at := range mentions {
		if c.Other != "" && strings.Contains(text[:at[0]], c.Other) {
			break
		}

		name, end := at[2], at[1]
		if !c.TakesFlags(text[name+1 : end]) {
			end = at[3] // the second word may be an argument
		}

		next := len(text)
		if i+1 < len(mentions) {
			next = mentions[i+1][0]
		}
		arguments, _, _ := strings.Cut(text[end:next], "\n")

		if c.TakesFlags(text[name+1:end]) && !namesConnection.MatchString(arguments) {
			out.WriteString(text[copied:end] + c.Flags)
			copied = end
		}
	}
	return out.String() + text[copied:]
}

// Writer returns a writer that completes the commands in its text. One write must have the whole of a command.
func (c Connection) Writer(w io.Writer) io.Writer {
	if c.Flags == "" {
		return w
	}
	return &writer{c, w}
}

// Verbatim returns the writer beneath one of Writer, for output that is data.
func Verbatim(w io.Writer) io.Writer {
	if completing, ok := w.(*writer); ok {
		return completing.out
	}
	return w
}

type writer struct {
	Connection
	out io.Writer
}

func (w *writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.out, w.Complete(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
