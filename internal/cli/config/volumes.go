package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// imageVolume is the volume of sekali's image. It is anonymous unless the user mounts one there.
const imageVolume = "/var/lib/sekali"

// kafkaVolumes are where the users of Kafka's images mount a volume, each with the data directory in it.
var kafkaVolumes = []struct{ point, dataDir string }{
	{"/var/lib/kafka/data", "/var/lib/kafka/data"},
	{"/var/lib/kafka", "/var/lib/kafka/data"},
	{"/bitnami/kafka/data", "/bitnami/kafka/data"},
	{"/bitnami/kafka", "/bitnami/kafka/data"},
	{"/kafka", "/kafka/kafka-logs"},
	{"/bitnami", "/bitnami/kafka/data"},
}

// mounts is what a Compose file that was written for one of Kafka's images has put into the container.
type mounts struct {
	dataDirs []string // on volumes
	settings []string // files

	volumes volumes
}

// volumes are the mount points at which records would outlive the container, apart from the image's own.
type volumes struct {
	all     []string
	forData []string // those that seem to be meant for records
}

// writableMounts returns the mount points of this process that can keep files; none where the system does not say.
func writableMounts() (points []string) {
	all, _ := procfs.GetMounts()
	for _, m := range all {
		_, readOnly := m.Options["ro"]
		ofSystem := m.MountPoint == "/" || onAny(m.MountPoint, "/proc", "/sys", "/dev", "/run")
		if !readOnly && !ofSystem && m.FSType != "tmpfs" {
			points = append(points, strings.ReplaceAll(m.MountPoint, `\040`, " "))
		}
	}
	return points
}

// findMounts looks at the container whose files are below root, and which has these mount points.
func findMounts(root string, points []string) (m mounts) {
	for _, v := range kafkaVolumes {
		point := filepath.Join(root, v.point)
		if slices.Contains(points, point) || vfs.OtherDevice(vfs.OS(), root, point) {
			m.dataDirs = append(m.dataDirs, filepath.Join(root, v.dataDir))
			m.volumes.all = append(m.volumes.all, point)
			m.volumes.forData = append(m.volumes.forData, point)
		}
	}

	for _, point := range points {
		if point == filepath.Join(root, imageVolume) {
			continue
		}
		m.volumes.all = append(m.volumes.all, point)
		if isEmptyDir(point) || holdsData(point) || exists(filepath.Join(point, store.PropertiesFile)) {
			m.volumes.forData = append(m.volumes.forData, point)
		}
	}

	for _, file := range []string{"/mnt/shared/config/server.properties", "/bitnami/kafka/config/server.properties",
		"/opt/bitnami/kafka/config/server.properties"} {
		if exists(filepath.Join(root, file)) {
			m.settings = append(m.settings, file)
		}
	}
	return m
}

// passedOver warns if the records are on none of the volumes although one seems to be meant for them. It only warns:
// a node that has its data elsewhere must go on with that.
func (v volumes) passedOver(dataDir string) []string {
	dir, err := filepath.Abs(dataDir)
	if err != nil || len(v.forData) == 0 || onAny(dir, v.all...) {
		return nil
	}

	// The advice keeps the path, because a node with another one may begin to follow the KAFKA_* variables.
	return []string{fmt.Sprintf("records go to %[1]s and not to the volume at %[2]s; if that is meant for them, stop "+
		"the node, copy the files of %[1]s into the volume, and mount it at %[1]s", dir, slices.Min(v.forData))}
}

// onAny reports whether a path is one of the directories, or below one.
func onAny(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(path+"/", dir+"/") })
}

// isEmptyDir overlooks the lost+found of a new file system, and hidden files such as .gitkeep.
func isEmptyDir(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return false
	}
	dir, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = dir.Close() }()

	names, _ := dir.Readdirnames(16)
	return !slices.ContainsFunc(names, func(name string) bool { return name != "lost+found" && name[0] != '.' })
}
