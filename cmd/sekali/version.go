package main

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
)

// versionCmd says what this binary is.
type versionCmd struct {
	JSON bool `name:"json" help:"One JSON object."`
}

// build describes a binary: its version or revision, and what made it.
type build struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// revision is the commit, set by the linker like version.
var revision string

// archived is "COMMIT TIME DESCRIPTION" in an export by git archive, and a placeholder in a clone.
//
//go:embed archive.txt
var archived string

func thisBuild() build {
	info, _ := debug.ReadBuildInfo()
	return describeBuild(version, revision, archived, info)
}

// untagged matches the end of a Go pseudo-version or of what git describe says of a commit after a tag.
var untagged = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(\d{14}-|-\d+-g)[0-9a-f]{4,}$`) })

// describeBuild prefers what the linker set, then what git archive wrote, then what Go recorded. info may be nil. An
// export comes before Go's record because it may have been unpacked inside another repository.
func describeBuild(version, revision, archived string, info *debug.BuildInfo) build {
	var commit, tag string
	var dirty bool
	if f := strings.Fields(archived); len(f) >= 2 && !strings.HasPrefix(archived, "$") {
		commit, tag = f[0], strings.Join(f[2:], "")
	} else if info != nil {
		tag = strings.TrimSuffix(info.Main.Version, "+dirty")
		for _, s := range info.Settings {
			switch s.Key {
			case "vcs.revision":
				commit = s.Value
			case "vcs.modified":
				dirty = s.Value == "true"
			}
		}
	}
	b := build{Version: version, Revision: cmp.Or(revision, commit), Go: runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH}
	switch {
	case b.Version != "":
	case strings.HasPrefix(tag, "v") && !dirty && !untagged().MatchString(tag):
		b.Version = tag[1:]
	case b.Revision == "":
		b.Version = "devel"
	case dirty:
		b.Version = fmt.Sprintf("devel-%.12s-dirty", b.Revision)
	default:
		b.Version = fmt.Sprintf("devel-%.12s", b.Revision)
	}
	return b
}

// Run prints the version.
func (c *versionCmd) Run(io streams) error {
	b := thisBuild()
	if c.JSON {
		return json.NewEncoder(io.out).Encode(b)
	}
	line := fmt.Sprintf("sekali %s (%s, %s)", b.Version, b.Go, b.Platform)
	if b.Revision != "" {
		line += fmt.Sprintf(" commit %.12s", b.Revision)
	}
	_, err := fmt.Fprintln(io.out, line)
	return err
}
