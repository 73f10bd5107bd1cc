// Package shell writes the commands that messages advise, so that a name stays one word when they are pasted.
package shell

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// plain are the characters that mean nothing to a shell in an argument.
const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:/@=,+%"

// Word quotes s as one word for a POSIX shell; with invisible characters, in the $'...' form of bash and zsh.
func Word(s string) string {
	invisible := func(r rune) bool { return !unicode.IsGraphic(r) && !unicode.Is(unicode.Join_Control, r) }
	switch {
	case s != "" && s[0] != '=' && strings.Trim(s, plain) == "": // zsh takes =NAME for the path of a program
		return s
	case utf8.ValidString(s) && !strings.ContainsFunc(s, invisible):
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}

	var b strings.Builder
	for _, c := range []byte(s) {
		if c >= ' ' && c <= '~' && strings.IndexByte(`'\!`, c) < 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return "$'" + b.String() + "'"
}

// Flag returns a long flag with its value. One that begins with a dash is attached, or it would pass for a flag.
func Flag(name, value string) string {
	if strings.HasPrefix(value, "-") {
		return name + "=" + Word(value)
	}
	return name + " " + Word(value)
}

// Command returns a command with a name as its argument, and with flags that are quoted already. A name that begins
// with a dash comes last, after "--".
func Command(command, name string, flags ...string) string {
	if strings.HasPrefix(name, "-") {
		return strings.Join(append([]string{command}, flags...), " ") + " -- " + Word(name)
	}
	return strings.Join(append([]string{command, Word(name)}, flags...), " ")
}
