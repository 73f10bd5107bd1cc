package config

import (
	"regexp"
	"slices"
)

// imageDirs are where the images of Apache, Confluent and Bitnami have their volumes.
var imageDirs = []string{"/var/lib/kafka/data", "/bitnami/kafka"}

var listenerHost = regexp.MustCompile(`://(\[[^\]]*\]|[^:,]*):`)

// imageListeners returns what an image listens on if it is told only what to advertise: Bitnami's on Kafka's default,
// the others on each advertised port of all interfaces.
func imageListeners(advertised string, bitnami bool) string {
	if bitnami && advertised != "" {
		return "PLAINTEXT://:9092"
	}
	return listenerHost.ReplaceAllString(advertised, "://0.0.0.0:")
}

// followImages supplies what the start scripts of Kafka's images would, where no layer has the setting. Their data
// directory is only named: it may be that of a Kafka which nobody meant to import.
func followImages(layers []Layer, dirs []string) {
	i := slices.IndexFunc(layers, func(l Layer) bool { return l.Source == kafkaEnvSource })
	if i < 0 {
		return
	}

	l := &layers[i]
	if l.listeners != "" && strongest(layers, "listeners") < 0 {
		l.Values["listeners"] = l.listeners
		l.warnf("KAFKA_LISTENERS is not set, so the node listens on all interfaces, as Kafka's images do")
	}

	if strongest(layers, "log.dir") >= 0 || strongest(layers, "log.dirs") >= 0 {
		return
	}
	if at := slices.IndexFunc(dirs, exists); at >= 0 {
		l.warnf("records go to ./data and not to %s, where Kafka's image keeps them; "+
			"unless ./data is on a volume, name a directory that is with KAFKA_LOG_DIRS", dirs[at])
	}
}

// strongest returns the index of the last layer that has a setting, or -1.
func strongest(layers []Layer, name string) int {
	for i, l := range slices.Backward(layers) {
		if _, ok := l.Values[name]; ok {
			return i
		}
	}
	return -1
}
