package vfs

import (
	"os"
	"strings"
	"time"
)

// Uptime returns the kernel's name for this boot of the machine, and how long ago that was. Setting the clock changes
// neither. The name is empty where the system does not tell.
func Uptime() (boot string, up time.Duration) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", 0
	}
	text, err := os.ReadFile("/proc/uptime")
	if err != nil {
		return "", 0
	}

	seconds, _, _ := strings.Cut(string(text), " ")
	if up, err = time.ParseDuration(seconds + "s"); err != nil {
		return "", 0
	}
	return strings.TrimSpace(string(id)), up
}
