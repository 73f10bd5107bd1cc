package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"sekali/internal/cli/config"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kadm"
)

const minISRSetting = "min.insync.replicas"

// newTopicRisks says what the failure of one node can do to a topic that was just created.
func newTopicRisks(t kadm.CreateTopicResponse) []string {
	setting := t.Configs[minISRSetting]
	return minISRRisks(t.Topic, setting.MaybeValue(), int(t.ReplicationFactor))
}

// changedMinISRRisks is newTopicRisks for a topic that gets a new min.insync.replicas.
func changedMinISRRisks(ctx context.Context, adm *kadm.Client, topic, value string) []string {
	if value == "" {
		return nil
	}
	t, err := (&topicPart{Name: topic}).find(ctx, adm)
	if err != nil {
		return nil // a change does not need the right to see the topic's replicas
	}
	return minISRRisks(topic, value, fewestReplicas(t))
}

func minISRRisks(topic, value string, replicas int) []string {
	minISR, _ := strconv.Atoi(strings.TrimSpace(value)) // 0 if the caller may not see it
	if minISR > 1 && replicas == 1 {
		return []string{fmt.Sprintf("%s has one replica, so %s=%d counts as 1", topic, minISRSetting, minISR)}
	}
	if risk := status.FloorRisk(minISR, replicas); risk != "" {
		return []string{topic + ": " + risk}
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
