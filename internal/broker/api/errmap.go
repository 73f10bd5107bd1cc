package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/protect"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/pidmap"
)

// CodeOf is the one place where errors of the storage packages become codes of the protocol. What it does not know is
// a storage error: clients retry it, and no client takes it for the proof that nothing was written (-1 makes some
// reuse sequence numbers).
func CodeOf(err error) int16 {
	if err == nil {
		return 0
	}
	if r, ok := errors.AsType[*plog.RejectError](err); ok {
		return verdictCode(r.Decision.Verdict)
	}
	if _, ok := errors.AsType[*plog.MovedError](err); ok {
		return kerr.InvalidRecord.Code
	}
	if code := batch.Code(err); code != kerr.UnknownServerError.Code {
		return code
	}
	if code := IdCode(err); code != 0 {
		return code
	}
	if code := catalogCode(err); code != 0 {
		return code
	}
	if code := clusterCode(err); code != 0 {
		return code
	}
	switch {
	case errors.Is(err, plog.ErrMirrored):
		return kerr.PolicyViolation.Code
	case errors.Is(err, plog.ErrMirrorFenced):
		return kerr.ProducerFenced.Code
	case errors.Is(err, plog.ErrRange):
		return kerr.OffsetOutOfRange.Code
	case errors.Is(err, plog.ErrTooLarge):
		return kerr.RecordListTooLarge.Code
	case errors.Is(err, plog.ErrDeleted):
		return kerr.UnknownTopicOrPartition.Code
	case errors.Is(err, plog.ErrClosed):
		return kerr.NotLeaderForPartition.Code
	}
	return kerr.KafkaStorageError.Code
}

// catalogCode is the code of an error about topics, their names and settings; 0 for any other.
func catalogCode(err error) int16 {
	if _, ok := errors.AsType[*store.InvalidConfigError](err); ok {
		return kerr.InvalidConfig.Code
	}
	if _, ok := errors.AsType[*protect.Error](err); ok {
		return kerr.PolicyViolation.Code
	}
	switch {
	case errors.Is(err, store.ErrUnknownTopic), errors.Is(err, store.ErrUnknownPartition):
		return kerr.UnknownTopicOrPartition.Code
	case errors.Is(err, store.ErrUnknownTopicID):
		return kerr.UnknownTopicID.Code
	case errors.Is(err, store.ErrTopicExists):
		return kerr.TopicAlreadyExists.Code
	case errors.Is(err, store.ErrInvalidName):
		return kerr.InvalidTopicException.Code
	case errors.Is(err, store.ErrPartitions), errors.Is(err, store.ErrTooMany):
		return kerr.InvalidPartitions.Code
	case errors.Is(err, store.ErrTwice):
		return kerr.InvalidRequest.Code
	case errors.Is(err, store.ErrClosed):
		return kerr.NotController.Code
	case errors.Is(err, store.ErrImaged): // the deletion has begun and goes on
		return kerr.RequestTimedOut.Code
	}
	return 0
}

// verdictCode is the decision table's column of codes (spec/producer-state.md 4).
func verdictCode(v pidmap.Verdict) int16 {
	switch v {
	case pidmap.DuplicateOld:
		return kerr.DuplicateSequenceNumber.Code
	case pidmap.Fenced:
		return kerr.InvalidProducerEpoch.Code
	case pidmap.TxnOpen, pidmap.TxnUnverified:
		return kerr.InvalidTxnState.Code
	case pidmap.Full:
		return kerr.KafkaStorageError.Code
	}
	return kerr.OutOfOrderSequenceNumber.Code
}

// ByID turns the unknown topic of a request that names topics by name into that of one that names them by id.
func ByID(code int16, ids bool) int16 {
	if ids && code == kerr.UnknownTopicOrPartition.Code {
		return kerr.UnknownTopicID.Code
	}
	return code
}

// LogOf finds a partition of a topic, which may be nil. A partition that could not be opened is a storage error. An
// unknown partition of a known topic is 3 whether the topic was named by name or by id.
func LogOf(t *store.Topic, partition int32, ids bool) (*plog.Log, int16) {
	if t == nil {
		return nil, ByID(kerr.UnknownTopicOrPartition.Code, ids)
	}
	if partition < 0 || int(partition) >= len(t.Partitions) {
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	if log := t.Partitions[partition]; log != nil {
		return log, 0
	}
	return nil, kerr.KafkaStorageError.Code
}

// clusterCode is the code of an error that only a cluster node has; 0 for any other.
func clusterCode(err error) int16 {
	switch {
	case errors.Is(err, store.ErrNoQuorum), errors.Is(err, cluster.ErrNoQuorum), errors.Is(err, plog.ErrDeposed):
		return kerr.RequestTimedOut.Code
	case errors.Is(err, plog.ErrNotLeader), errors.Is(err, store.ErrNotHosted):
		return kerr.NotLeaderForPartition.Code
	case errors.Is(err, plog.ErrBacklog):
		return kerr.NotEnoughReplicas.Code
	case errors.Is(err, cluster.ErrFactor):
		return kerr.InvalidReplicationFactor.Code
	case errors.Is(err, cluster.ErrAssignment):
		return kerr.InvalidReplicaAssignment.Code
	case errors.Is(err, cluster.ErrClosed):
		return kerr.NotController.Code
	}
	return 0
}

// CodeNumber is the number of a code; nil is 0.
func CodeNumber(code *kerr.Error) int16 {
	if code == nil {
		return 0
	}
	return code.Code
}

// TopicOf finds the topic a request names, by its id in the versions that have ids; nil: there is none.
func TopicOf(cat *store.Catalog, ids bool, name string, id store.TopicID) *store.Topic {
	if ids {
		return cat.ByID[id]
	}
	return cat.ByName[name]
}

// Offline reports whether a partition of the topic has no log that takes requests.
func Offline(t *store.Topic, partition int32) bool {
	l := t.Partitions[partition]
	return l == nil || l.Err() != nil
}

// IdCode is the code of an error about message ids that names no record; 0 for any other.
func IdCode(err error) int16 {
	switch {
	case errors.Is(err, plog.ErrIDPending), errors.Is(err, plog.ErrIDsUnavailable), errors.Is(err, plog.ErrIDsFull):
		return kerr.NotEnoughReplicas.Code // the one that every producer retries without refreshing or resetting anything
	case errors.Is(err, plog.ErrIDsTooMany):
		return kerr.MessageTooLarge.Code
	case errors.Is(err, cluster.ErrIDs):
		return kerr.InvalidConfig.Code
	}
	return 0
}
