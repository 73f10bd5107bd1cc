package main

import (
	"context"
	"fmt"

	"sekali/internal/localcluster"
)

// The parts that fail.
const (
	machine = "machine"
	link    = "link"
	disk    = "disk"
)

// kind is a row of the manual's table.
type kind struct {
	part, name string
	inject     func(*round, context.Context) error

	partners int  // with how many of the other nodes it is tried, if it concerns a second one
	healing  bool // the cluster has a fourth node, and healing is on
	layout   layout
}

var kinds = []*kind{
	{part: machine, name: "kill", inject: (*round).kill},
	{part: machine, name: "freeze", inject: (*round).freeze},
	{part: machine, name: "reboot", inject: (*round).reboot},
	{part: machine, name: "machine lost", inject: (*round).loseMachine},
	{part: machine, name: "power cut, one stays down", inject: (*round).cutPower},
	{part: machine, name: "power cut during a repair", inject: (*round).cutPowerInRepair},
	{part: machine, name: "machine lost beside a stale one", inject: (*round).loseBesideStale},
	{part: machine, name: "machine lost after healing", inject: (*round).loseAfterHealing, healing: true},
	{part: link, name: "one-way link", inject: (*round).dropOneWay, partners: 2},
	{part: link, name: "broken link", inject: (*round).dropBothWays, partners: 1},
	{part: link, name: "isolated node", inject: (*round).isolate},
	{part: disk, name: "slow disk", inject: (*round).slowDisk},
	{part: disk, name: "full disk", inject: (*round).fillDisk, layout: volumes},
	{part: disk, name: "frozen disk", inject: (*round).freezeDisk, layout: volumes},
	{part: disk, name: "frozen disk, etcd apart", inject: (*round).freezeDisk, layout: etcdApart},
	{part: disk, name: "emptied disk", inject: (*round).emptyDisk},
	{part: disk, name: "boot without the volume", inject: (*round).bootWithoutVolume},
	{part: disk, name: "old copy", inject: (*round).restoreOldCopy},
	{part: disk, name: "damaged sekali.cluster", inject: (*round).damageClusterFile},
	{part: disk, name: "wrong meta.properties", inject: (*round).swapProperties},
	{part: disk, name: "rebuild from a damaged batch", inject: (*round).rebuildFromDamagedBatch},
	{part: disk, name: "rebuild without a snapshot", inject: (*round).rebuildWithoutSnapshot},
}

func (k *kind) row() string { return k.part + " | " + k.name }

// plan is a fault and its place. Every node leads partitions, so the nodes differ only in who leads etcd. That one is
// called A, and the next ids are B and C.
type plan struct {
	*kind
	first, second int // from 0 for A
}

func allPlans() (all []plan) {
	for first := range localcluster.Size { // outermost, so that a short run has every kind
		for _, k := range kinds {
			for i := range max(k.partners, 1) {
				all = append(all, plan{k, first, (first + 1 + i) % localcluster.Size})
			}
		}
	}
	return all
}

func (p plan) String() string {
	if p.partners > 0 {
		return fmt.Sprintf("%s: %c to %c", p.name, 'A'+p.first, 'A'+p.second)
	}
	return fmt.Sprintf("%s: %c", p.name, 'A'+p.first)
}
