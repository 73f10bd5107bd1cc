package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/storage/store"
)

func TestMountedVolumeIsUsedOrNamed(t *testing.T) {
	const (
		ran        = "var/lib/sekali/kafka/" + store.FormatFile
		ranWithout = "var/lib/sekali/data/" + store.FormatFile
	)
	for name, c := range map[string]struct {
		points, files, env string
		dir, passedOver    string
	}{
		"no volume":            {dir: "var/lib/sekali/kafka"},
		"Bitnami's, and empty": {points: "bitnami", dir: "bitnami/kafka/data"},
		"Bitnami's, and in use": {points: "bitnami", files: "bitnami/kafka/data/" + store.FormatFile,
			dir: "bitnami/kafka/data"},
		"data from before":      {points: "bitnami", files: ran, dir: "var/lib/sekali/kafka", passedOver: "bitnami"},
		"ran without variables": {points: "bitnami", files: ranWithout, dir: "var/lib/sekali/data", passedOver: "bitnami"},
		"moved as advised":      {points: "var/lib/sekali/kafka", files: ran, dir: "var/lib/sekali/kafka"},
		"an unknown place":      {points: "data", dir: "var/lib/sekali/kafka", passedOver: "data"},
		"a new file system": {points: "data", files: "data/lost+found/x data/.gitkeep",
			dir: "var/lib/sekali/kafka", passedOver: "data"},
		"Kafka's default": {points: "tmp/kafka-logs", files: "tmp/kafka-logs/" + store.PropertiesFile,
			dir: "var/lib/sekali/kafka", passedOver: "tmp/kafka-logs"},
		"a directory beside it": {points: "kafka", env: "KAFKA_LOG_DIRS=ROOT/kafka-logs", dir: "kafka-logs",
			passedOver: "kafka"},
		"a directory on another": {points: "kafka data", env: "KAFKA_LOG_DIRS=ROOT/data/logs", dir: "data/logs"},
		"secrets":                {points: "secrets", files: "secrets/node.pem", dir: "var/lib/sekali/kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			var points []string
			for point := range strings.FieldsSeq(c.points + " " + imageVolume) {
				points = append(points, filepath.Join(root, point))
				if err := os.MkdirAll(filepath.Join(root, point), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			for file := range strings.FieldsSeq(c.files) {
				saveBelow(t, root, file, "")
			}

			kafka := KafkaEnv(strings.Fields("KAFKA_CFG_NUM_PARTITIONS=2 " + strings.ReplaceAll(c.env, "ROOT", root)))
			file := imageFile(t, root+imageVolume)
			conf, err := Resolve(inImage(file, kafka, findMounts(root, points), false, false)...)
			if err != nil {
				t.Fatal(err)
			}

			if want := filepath.Join(root, c.dir); conf.Store.Dir != want {
				t.Errorf("the records go to %s, want %s", conf.Store.Dir, want)
			}
			_, warning, _ := strings.Cut(fmt.Sprint(conf.Warnings), "not to the volume at "+root+"/")
			if volume, _, _ := strings.Cut(warning, ";"); volume != c.passedOver {
				t.Errorf("the warnings are %q, want one about %q", conf.Warnings, c.passedOver)
			}
		})
	}
}
