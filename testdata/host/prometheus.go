package main

import (
	"log"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

func init() { defaultMetrics = registered }

// registered lists the default registry, without the metrics of the runtime and the process that the client adds.
func registered() (names []string) {
	families, err := prometheus.DefaultGatherer.Gather()
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range families {
		if prefix, _, _ := strings.Cut(f.GetName(), "_"); !slices.Contains([]string{"go", "process"}, prefix) {
			names = append(names, f.GetName())
		}
	}
	return names
}
