package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

type clusterElectCmd struct {
	clientFlags
	Topic      string  `arg:"" optional:"" help:"By default all topics."`
	Partitions []int32 `name:"partition" short:"p" placeholder:"N" help:"Only these partitions of the topic."`
	Unclean    bool    `name:"unclean" help:"${elect_unclean}"`
	JSON       bool    `name:"json" help:"JSON instead of text."`
}

// election is the outcome for a partition that needed one.
type election = kadm.ElectLeadersResult

// Run fails if a partition needed an election and could not have it.
func (c *clusterElectCmd) Run(io streams) error {
	how := kadm.ElectPreferredReplica
	if c.Unclean {
		how = kadm.ElectLiveReplica
	}
	if c.Topic == "" && (c.Unclean || len(c.Partitions) > 0) {
		return errors.New("--unclean and --partition need the name of a topic")
	}

	return c.admin(func(ctx context.Context, adm *kadm.Client) error {
		var set kadm.TopicsSet
		if c.Topic != "" {
			topics, err := adm.ListTopicsWithInternal(ctx, c.Topic)
			if err = cmp.Or(err, explain(topics.Error(), "")); err != nil {
				return fmt.Errorf("%s: %w", cell(c.Topic), err)
			}
			set = topics.TopicsSet()
			if len(c.Partitions) > 0 {
				set = kadm.TopicsSet{}
				set.Add(c.Topic, c.Partitions...)
			}
		}

		elections, err := electLeaders(ctx, adm, how, set)
		if err != nil {
			return err
		}
		if !c.JSON {
			return printElections(io.out, elections)
		}

		steps := make([]planStep, len(elections))
		for i, e := range elections {
			steps[i] = planStep{Topic: e.Topic, Partition: e.Partition}
			err = errors.Join(err, steps[i].settle(true, e.Err))
		}
		return errors.Join(printJSON(io.out, steps), err)
	})
}

// electLeaders covers all partitions if set is nil.
func electLeaders(ctx context.Context, adm *kadm.Client, how kadm.ElectLeadersHow, set kadm.TopicsSet) (
	[]election, error) {
	results, err := adm.ElectLeaders(ctx, how, set)
	return neededElections(results), err
}

// neededElections sorts the results, and leaves out the partitions that needed no election.
func neededElections(results kadm.ElectLeadersResults) (all []election) {
	for _, partitions := range results {
		for _, e := range partitions {
			if errors.Is(e.Err, kerr.PolicyViolation) {
				e.Err = explain(e.Err, e.ErrMessage) // it names the protection, and how to lift it
			}
			if !errors.Is(e.Err, kerr.ElectionNotNeeded) {
				all = append(all, e)
			}
		}
	}

	slices.SortFunc(all, func(a, b election) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

func printElections(w io.Writer, all []election) error {
	failed := slices.DeleteFunc(slices.Clone(all), func(e election) bool { return e.Err == nil })
	fmt.Fprintf(w, "%d leaders elected\n", len(all)-len(failed))
	for _, e := range failed[:min(len(failed), statusRows)] {
		why := printable(e.Err.Error())
		switch {
		case errors.Is(e.Err, kerr.PreferredLeaderNotAvailable):
			why = "its first replica is down, not in sync, or demoted, as for a full or slow disk"
		case errors.Is(e.Err, kerr.EligibleLeadersNotAvailable):
			why = "none of its replicas is live"
		case errors.Is(e.Err, kerr.UnknownTopicOrPartition):
			why = "no such partition"
		}
		fmt.Fprintf(w, "partition %d of %s: %s\n", e.Partition, cell(e.Topic), why)
	}

	if len(failed) > 0 {
		return fmt.Errorf("%s; see `sekali cluster status`",
			counted(len(failed), "partition kept its leader, or has none", "partitions kept their leader, or have none"))
	}
	return nil
}
