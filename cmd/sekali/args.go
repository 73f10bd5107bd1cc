package main

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"sekali/internal/base/units"

	"github.com/alecthomas/kong"
)

// leadingFlags are those of clientFlags, which may come before the command.
var leadingFlags = []string{"-b", "--bootstrap", "--bootstrap-server", "--brokers", "--timeout", "--command-config"}

// negativeFlags may be followed by a negative value, which the parser would take for a flag.
var negativeFlags = map[string]string{
	"--from": "--from", "--offset": "--from", "-o": "--from", "--shift-by": "--shift-by",
	"--partition": "--partition", "--partitions": "--partitions", "--until": "--until",
}

// normalize rewrites the spellings that users of other tools expect into those of the grammar.
func normalize(args []string) []string {
	// Separate the command's words, two at most, from the client flags before and between them. The grammar wants those
	// flags behind the words.
	var words, flags []string
	for len(args) > 0 && len(words) < 2 {
		n := 1
		if name, _, _ := strings.Cut(args[0], "="); slices.Contains(leadingFlags, name) || strings.HasPrefix(name, "-b") {
			if slices.Contains(leadingFlags, args[0]) { // the value is the next word
				n = min(2, len(args))
			}
			flags = append(flags, args[:n]...)
		} else if strings.HasPrefix(args[0], "-") {
			break
		} else {
			words = append(words, args[0])
		}
		args = args[n:]
	}

	switch {
	case len(words) == 0 && len(args) == 0:
		return []string{"--help"}
	case len(words) == 0 && (args[0] == "--version" || args[0] == "-V"):
		return append([]string{"version"}, args[1:]...)
	case len(words) > 0 && words[0] == "help":
		return slices.Concat(words[1:], args, []string{"--help"})
	case len(args) == 1 && (args[0] == "--help" || args[0] == "-h"):
		flags = nil // the words may not yet name a command that has them
	}
	return joinNegatives(slices.Concat(words, flags, args))
}

// joinNegatives turns "--from -5" into "--from=-5", so that the parser takes the number for a value.
func joinNegatives(args []string) []string {
	for i := 0; i+1 < len(args) && args[i] != "--"; i++ {
		next := args[i+1]
		if long, ok := negativeFlags[args[i]]; ok && len(next) > 1 && next[0] == '-' && next[1] >= '0' && next[1] <= '9' {
			args = slices.Replace(args, i, i+2, long+"="+next)
		}
	}
	return args
}

// commandOf is the command that the parser had reached when it failed.
func commandOf(err error) string {
	words := "sekali"
	if parse, ok := errors.AsType[*kong.ParseError](err); ok && parse.Context != nil {
		for _, p := range parse.Context.Path {
			if p.Command != nil {
				words += " " + p.Command.Name
			}
		}
	}
	return words
}

// decodeString keeps the bytes of a word; the parser's own decoder replaces those that are not UTF-8.
func decodeString(ctx *kong.DecodeContext, target reflect.Value) error {
	t, err := ctx.Scan.PopValue("string")
	if err == nil {
		target.SetString(t.String())
	}
	return err
}

// decodeDuration reads Go's durations, and days, weeks and ISO 8601 too.
func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	t, err := ctx.Scan.PopValue("duration")
	if err != nil {
		return err
	}

	d, err := time.ParseDuration(t.String())
	if err != nil {
		if d, err = units.Duration(t.String()); err != nil {
			return fmt.Errorf("%.100q: %w", t.String(), err)
		}
	}
	target.SetInt(int64(d))
	return nil
}

// decodeSize reads a number of bytes, with or without a unit.
func decodeSize(ctx *kong.DecodeContext, target reflect.Value) error {
	t, err := ctx.Scan.PopValue("size")
	if err != nil {
		return err
	}

	n, err := units.Bytes(t.String())
	if err != nil {
		return fmt.Errorf("%.100q: %w", t.String(), err)
	}
	if target.OverflowInt(n) {
		return fmt.Errorf("%.100q is too large", t.String())
	}
	target.SetInt(n)
	return nil
}
