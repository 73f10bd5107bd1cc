package proc

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryLimit(t *testing.T) {
	const self, top, none = "proc/self/cgroup", "sys/fs/cgroup/", "9223372036854771712\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"nothing":         {nil, 0},
		"v2 without one":  {map[string]string{self: "0::/a\n", top + "a/memory.max": "max\n"}, 0},
		"v2 max":          {map[string]string{self: "0::/a\n", top + "a/memory.max": "900\n"}, 900},
		"v2 without proc": {map[string]string{top + "memory.max": "900\n"}, 900},
		"v2 high of a parent": {map[string]string{
			self: "0::/a/b:c\n", top + "a/b:c/memory.max": "900\n", top + "a/memory.high": "700\n",
		}, 700},
		"v1 beside an empty v2": {map[string]string{
			self: "5:cpu,cpuacct:/x\n4:memory:/a\n0::/a\n", top + "memory/a/memory.limit_in_bytes": "800\n",
			top + "memory/memory.limit_in_bytes": none,
		}, 800},
		"v1 in a container": {map[string]string{
			self: "4:memory:/docker/1f\n", top + "memory/memory.limit_in_bytes": "600\n",
		}, 600},
		"v1 without one": {map[string]string{self: "4:memory:/\n", top + "memory/memory.limit_in_bytes": none}, 0},
	} {
		root := fstest.MapFS{}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := memoryLimit(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestAddressSpace(t *testing.T) {
	const program = "00400000-00500000 r-xp 00000000 fe:00 12 /usr/bin/sekali\n"
	const stack39 = "7fe0000000-7fe0100000 rw-p 00000000 00:00 0     [stack]\n"
	const stack47 = "7ffc00000000-7ffc00100000 rw-p 00000000 00:00 0 [stack]\n"
	for name, c := range map[string]struct {
		maps  string
		limit uint64
		want  int64
	}{
		"39 bits":   {program + stack39, math.MaxUint64, 1<<39 - 2<<20},
		"47 bits":   {program + stack47, math.MaxUint64, 1<<47 - 2<<20},
		"ulimit -v": {program + stack47, 64 << 30, 64<<30 - 2<<20},
		"used up":   {program + stack47, 1 << 20, 1},
		"no stack":  {program, 64 << 30, 0},
	} {
		if got := addressSpace(c.maps, c.limit); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
