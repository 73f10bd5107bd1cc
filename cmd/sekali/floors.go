package main

import (
	"fmt"
	"strconv"
	"strings"

	"sekali/internal/cli/config"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/store"

	"github.com/twmb/franz-go/pkg/kadm"
)

const minISRSetting = "min.insync.replicas"

// newTopicRisks says what the failure of one node can do to a topic that was just created.
func newTopicRisks(t kadm.CreateTopicResponse) []string {
	setting := t.Configs[minISRSetting]
	minISR, _ := strconv.Atoi(setting.MaybeValue()) // 0 if the caller may not see it
	if minISR > 1 && t.ReplicationFactor == 1 {
		return []string{fmt.Sprintf("%s has one replica, so %s=%d counts as 1", t.Topic, minISRSetting, minISR)}
	}
	if risk := status.FloorRisk(minISR, int(t.ReplicationFactor)); risk != "" {
		return []string{t.Topic + ": " + risk}
	}
	return nil
}

// growthRisks names the settings, given or stored, that were harmless on a single node and are not on a cluster.
func growthRisks(conf *config.Resolved) []string {
	risks := conf.ClusterRisks()
	places, err := storedMinISROne(conf.Store.Dir)
	if err != nil {
		return append(risks, "the stored settings were not checked: "+err.Error())
	}
	if len(places) > 0 {
		risks = append(risks, fmt.Sprintf("%s=1 lets a cluster acknowledge on one copy; remove it from %s", minISRSetting,
			cluster.Listed(places)))
	}
	return risks
}

func storedMinISROne(dir string) (places []string, err error) {
	state, err := storedState(dir)
	if err != nil {
		return nil, err
	}

	topics, servers, err := store.ReadCatalog(state)
	if strings.TrimSpace(servers[""][minISRSetting]) == "1" {
		places = append(places, "the run-time defaults of all brokers")
	}
	for _, t := range topics {
		if strings.TrimSpace(t.Set[minISRSetting]) == "1" && !t.Deleting {
			places = append(places, "topic "+t.Name)
		}
	}
	return places, err
}
