package goal

import "github.com/prometheus/procfs"

// hardware is the model of the processor and the memory in KiB.
func hardware() (string, uint64) {
	cpu, memory := "an unknown processor", uint64(0)
	if fs, err := procfs.NewDefaultFS(); err == nil {
		if all, err := fs.CPUInfo(); err == nil && len(all) > 0 {
			cpu = all[0].ModelName
		}
		if m, err := fs.Meminfo(); err == nil && m.MemTotal != nil {
			memory = *m.MemTotal
		}
	}
	return cpu, memory
}
