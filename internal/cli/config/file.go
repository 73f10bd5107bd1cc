package config

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sekali/internal/storage/store"

	"golang.org/x/text/encoding/charmap"
)

// File reads a properties file. As in Kafka, white space around a value does not count. No path gives an empty layer.
func File(path string) (Layer, error) {
	l := Layer{Source: path, fromKafka: true}
	if path == "" {
		return l, nil
	}

	f, err := readProperties(path)
	if err != nil {
		return l, err
	}
	l.Values = f.values
	l.Warnings = f.warnings

	for _, name := range slices.Sorted(maps.Keys(l.Values)) {
		value := strings.TrimSpace(l.Values[name])
		if old, ok := formerPath(name, value, f.lines[name].text); ok {
			l.warnf("line %d: %s means %q, but earlier versions read it as %q, which exists and is used; "+
				"rename that, or write its name here", f.lines[name].number, name, value, old)
			value = old
		}
		l.Values[name] = value
	}
	return l, nil
}

// formerEscapes are all that the first release knew: it dropped the backslash of \uXXXX.
var formerEscapes = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\t`, "\t", `\r`, "\r", `\`, "")

// formerValue returns the value that the first release read from a line; empty if that is not known.
func formerValue(name, line string) string {
	rest, ok := strings.CutPrefix(line, name)
	if !ok {
		return ""
	}
	rest = strings.TrimPrefix(strings.TrimPrefix(strings.TrimLeft(rest, blanks), "="), ":")
	return formerEscapes.Replace(strings.TrimSpace(rest))
}

// formerPath returns the path that the first release read from a line, if that is another one and still in use.
func formerPath(name, value, line string) (string, bool) {
	old := formerValue(name, line)
	if old == value && !exists(filepath.Join(value, store.FormatFile)) {
		// It also kept the bytes of a file in Latin-1, which has been converted since.
		old, _ = charmap.ISO8859_1.NewEncoder().String(value)
	}

	switch {
	case old == value || old == "":
		return "", false
	case name == "log.dir" || name == "log.dirs":
		return old, exists(filepath.Join(old, store.FormatFile))
	}
	return old, strings.HasSuffix(name, "store.location") && exists(old) && !exists(value)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
