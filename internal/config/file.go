package config

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sekali/store"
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

// formerEscapes are all that the first release knew: it dropped the backslash of \uXXXX, and kept Latin-1 as bytes.
var formerEscapes = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\t`, "\t", `\r`, "\r", `\`, "")

// formerPath returns the path that the first release read from a line, if that is another one and still in use.
func formerPath(name, value, line string) (string, bool) {
	rest, ok := strings.CutPrefix(line, name)
	rest = strings.TrimPrefix(strings.TrimPrefix(strings.TrimLeft(rest, blanks), "="), ":")
	old := formerEscapes.Replace(strings.TrimSpace(rest))
	switch {
	case !ok || old == value || old == "":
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
