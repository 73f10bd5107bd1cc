package main

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// A node lists only what the user may describe. So a command asks here before it takes "not listed" for "not there".

var (
	errGroupsWithheld = errors.New("there are groups or queues that you may not describe")
	errOwnerWithheld  = errors.New("cannot tell whether a transaction hangs: it may belong to a transactional id " +
		"that you may not describe")
)

// checkGroupsListed returns errGroupsWithheld if a node says that it keeps a group off the user's list.
func checkGroupsListed(ctx context.Context, cl *kgo.Client) error {
	req := kmsg.NewPtrListGroupsRequest()
	fronttag.AskWithheld(&req.UnknownTags)

	for _, node := range cl.RequestSharded(ctx, req) {
		if node.Err != nil {
			return node.Err
		}
		if withheld, _ := fronttag.Withheld(&node.Resp.(*kmsg.ListGroupsResponse).UnknownTags); withheld {
			return errGroupsWithheld
		}
	}
	return nil
}

// checkOwnersListed returns errOwnerWithheld if a transactional id that is off the user's list may have one of the
// producer ids.
func checkOwnersListed(ctx context.Context, cl *kgo.Client, producers []int64) error {
	req := kmsg.NewPtrListTransactionsRequest()
	req.ProducerIDFilters = producers
	fronttag.AskWithheld(&req.UnknownTags)

	allAnswered := true
	for _, node := range cl.RequestSharded(ctx, req) {
		if node.Err != nil {
			return node.Err
		}
		resp := node.Resp.(*kmsg.ListTransactionsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}

		withheld, answered := fronttag.Withheld(&resp.UnknownTags)
		if withheld {
			return errOwnerWithheld
		}
		allAnswered = allAnswered && answered
	}

	if allAnswered {
		return nil
	}
	return checkDescribesAnyID(ctx, kadm.NewClient(cl))
}

// checkDescribesAnyID stands in for the answer of an older node. Only a right on all ids covers a random one.
func checkDescribesAnyID(ctx context.Context, adm *kadm.Client) error {
	id := rand.Text()
	described, err := describeTransactions(ctx, adm, id)

	if errors.Is(errors.Join(unwrapShards(err), described[id].Err), kerr.TransactionalIDAuthorizationFailed) {
		return errOwnerWithheld
	}
	return err
}

// isTopicWithheld reports whether the user may not describe a topic, which may or may not exist.
func isTopicWithheld(ctx context.Context, adm *kadm.Client, topic string) bool {
	listed, err := adm.ListTopics(ctx, topic)
	return errors.Is(errors.Join(err, listed[topic].Err), kerr.TopicAuthorizationFailed)
}
