package main

import (
	"fmt"
	"os"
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
			c.second = strings.HasPrefix(name, "java-4.")
			if c.second {
				c.command = javaCommand(currentJVM, home, name)
			} else if library == "java" {
				c.command = javaCommand([]string{os.Getenv("JAVA17")}, home, name)
			}
			c.loops = name != "sarama-1.30.0" // transactions came with 1.37
			c.stamps = name == "franz-go-1.2.6"
		}
		out = append(out, c)
	}
	return out, nil
}
