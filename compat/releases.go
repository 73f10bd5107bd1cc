package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// anyTime as the timestamp of a written record equals every timestamp that is read.
const anyTime = -2

// releases gives the named clients. A name is that of a current client, or LIBRARY-RELEASE for an older release that
// versions/run.sh has built.
func releases(current []client, home string, names []string) ([]client, error) {
	var out []client
	for _, name := range names {
		library := strings.TrimRight(name, "-.0123456789")
		i := slices.IndexFunc(current, func(c client) bool { return c.name == library })
		if i < 0 {
			return nil, fmt.Errorf("no client %q", library)
		}
		c := current[i]
		if name != library {
			c.name, c.command = name, []string{filepath.Join(home, "versions/target", name), library}
			if library == "java" {
				c.command = javaCommand(home, name)
			}
			c.second = strings.HasPrefix(name, "java-4.")
			c.loops = name != "sarama-1.30.0" // transactions came with 1.37
			c.stamps = name == "franz-go-1.2.6"
		}
		out = append(out, c)
	}
	return out, nil
}
