// Package changes turns administrative requests and their responses into events of the audit log. It copies chosen
// fields only, and never an error message, which may quote a secret.
package changes

import (
	"cmp"
	"encoding/base64"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/store"
	"sekali/internal/twophase"
)

// The resources, named as in ACLs where those know them.
const (
	topicResource   = "TOPIC"
	groupResource   = "GROUP"
	txnResource     = "TRANSACTIONAL_ID"
	clusterResource = "CLUSTER"
)

// table has a row for each request that can make an administrative change, except Metadata: its response does not show
// that it created a topic, so its handler calls AutoCreated.
var table = map[kmsg.Key]rule{
	kmsg.CreateTopics:              with(createTopics),
	kmsg.DeleteTopics:              with(deleteTopics),
	kmsg.CreatePartitions:          with(createPartitions),
	kmsg.DeleteRecords:             with(deleteRecords),
	kmsg.AlterConfigs:              with(alterConfigs),
	kmsg.IncrementalAlterConfigs:   with(incrementalAlterConfigs),
	kmsg.CreateACLs:                with(createACLs),
	kmsg.DeleteACLs:                with(deleteACLs),
	kmsg.AlterUserSCRAMCredentials: with(alterUsers),
	kmsg.AlterClientQuotas:         with(alterQuotas),
	kmsg.AlterPartitionAssignments: with(reassign),
	kmsg.AlterReplicaLogDirs:       with(alterLogDirs),
	kmsg.ElectLeaders:              with(electLeaders),
	kmsg.UpdateFeatures:            with(updateFeatures),
	kmsg.DescribeQuorum:            with(changeNodes),
	kmsg.DeleteGroups:              with(deleteGroups),
	kmsg.OffsetCommit:              with(commitOffsets),
	kmsg.OffsetDelete:              with(deleteOffsets),
	kmsg.AlterShareGroupOffsets:    with(alterShareOffsets),
	kmsg.DeleteShareGroupOffsets:   with(deleteShareOffsets),
	kmsg.LeaveGroup:                with(removeMembers),
	kmsg.InitProducerID:            with(fenceProducer),
	kmsg.EndTxn:                    with(twoPhaseCall),
	kmsg.WriteTxnMarkers:           with(writeMarkers),
}

// exempt reports whether a request of a kind in the table is a dry run, or the ordinary work of a consumer or producer.
func exempt(r *api.Request) bool {
	switch req := r.Msg.(type) {
	case *kmsg.CreateTopicsRequest:
		return req.ValidateOnly
	case *kmsg.CreatePartitionsRequest:
		return req.ValidateOnly
	case *kmsg.AlterConfigsRequest:
		return req.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		return req.ValidateOnly
	case *kmsg.AlterClientQuotasRequest:
		return req.ValidateOnly
	case *kmsg.UpdateFeaturesRequest:
		return req.ValidateOnly
	case *kmsg.OffsetCommitRequest:
		_, mirrored := fronttag.OwnerOf(&req.UnknownTags)
		return req.Generation >= 0 && req.MemberID != "" && !mirrored
	case *kmsg.InitProducerIDRequest:
		_, terminates := fronttag.StartOf(&req.UnknownTags)
		bumpsOwnEpoch := req.Version >= 3 && req.ProducerID >= 0 && !terminates
		return req.TransactionalID == nil || r.Caller.Reserved() || bumpsOwnEpoch
	case *kmsg.EndTxnRequest:
		_, isCall := twophase.CallOf(req)
		return !isCall
	}
	return false
}

// rule keeps a request, and returns what records its events once the response is known.
type rule func(kmsg.Request) func(*change, kmsg.Response)

// with makes a rule from a function that takes the request and the response as their own types.
func with[Q any, R kmsg.Response](record func(*change, *Q, R)) rule {
	return func(msg kmsg.Request) func(*change, kmsg.Response) {
		req := *any(msg).(*Q) // a copy: the guard replaces the lists from which it removes something
		return func(c *change, resp kmsg.Response) { record(c, &req, resp.(R)) }
	}
}

// Pending records the events of a request when it gets the response. The zero value records nothing.
type Pending struct {
	change *change
	record func(*change, kmsg.Response)
}

// Begin is called before the request's guard. log may be nil.
func Begin(log *audit.Log, st *store.Store, r *api.Request) Pending {
	if log == nil {
		return Pending{}
	}
	rule := table[kmsg.Key(r.Header.Key)]
	if rule == nil || exempt(r) {
		return Pending{}
	}

	c := newChange(log, r)
	c.catalog = st.Catalog()
	return Pending{c, rule(r.Msg)}
}

// End takes the complete response, or nil if the connection is closed without one. It does not block. If it
// reports true, the request has a line for a change that may have been made, and the response waits for Log.Flush.
func (p Pending) End(resp kmsg.Response) (flush bool) {
	c := p.change
	if c == nil {
		return false
	}

	// Without a response the outcome of every item is unknown. The rejection of a mirror holds for every item too.
	if resp == nil {
		resp, c.whole = c.key.Response(), kerr.UnknownServerError.Code
	} else if tags := fronttag.OwnerTags(resp); tags != nil {
		admission, _ := fronttag.AdmissionOf(tags)
		c.whole = admission.Code
	}
	p.record(c, resp)
	return c.flush
}

// AutoCreated records the attempt to create a topic on its first use, and waits for the line. log may be nil.
func AutoCreated(log *audit.Log, r *api.Request, topic store.NewTopic, err error) {
	c, code := newChange(log, r), int16(0)
	if err != nil {
		code = api.CodeOf(err)
	}
	c.action = kmsg.CreateTopics.Name()
	e := c.event(topicResource, topic.Name, code, audit.Details{"automatic": true, "partitions": topic.Partitions})
	e.Routine = err != nil // clients ask again and again while the disk is full or the quorum is lost
	if c.add(e); c.flush {
		log.Flush()
	}
}

// change is what the events of one request share.
type change struct {
	log      *audit.Log
	catalog  *store.Catalog // from before the request, so it has the topics that the request deletes
	key      kmsg.Key
	by       audit.Actor
	clientID string
	action   string
	mirror   string // NAME/GENERATION, if a mirror sent it

	whole int16           // the error of the whole request
	codes map[any][]int16 // those of its items
	flush bool            // see Pending.End
}

func newChange(log *audit.Log, r *api.Request) *change {
	key := kmsg.Key(r.Header.Key)
	c := &change{log: log, key: key, by: r.Caller.Actor(), action: key.Name(), codes: map[any][]int16{}}
	if !r.Caller.InProcess() {
		c.clientID = r.Header.ClientID
	}
	if tags := fronttag.OwnerTags(r.Msg); tags != nil {
		c.mirror, _ = fronttag.OwnerOf(tags)
	}
	return c
}

// partition identifies an item of a request.
type partition struct {
	topic  string
	number int32
}

// noteWhole notes the code at the top of the response.
func (c *change) noteWhole(code int16) { c.whole = cmp.Or(c.whole, code) }

// note notes the code of an item of the response, whose order may differ from the request's.
func (c *change) note(item any, code int16) { c.codes[item] = append(c.codes[item], code) }

// take returns the code of an item of the request. One that is named several times gets its codes in order.
func (c *change) take(item any) int16 {
	codes := c.codes[item]
	if len(codes) == 0 {
		return cmp.Or(c.whole, kerr.UnknownServerError.Code)
	}
	if len(codes) > 1 {
		c.codes[item] = codes[1:]
	}
	return cmp.Or(c.whole, codes[0])
}

// topicName returns the name of a topic that may be given by its id, or that id if no topic has it.
func (c *change) topicName(name string, id [16]byte) string {
	if name != "" || id == [16]byte{} {
		return name
	}
	if t := c.catalog.ByID[id]; t != nil {
		return t.Name
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}

func (c *change) event(resource, name string, code int16, d audit.Details) audit.Event {
	if c.mirror != "" {
		if d == nil {
			d = audit.Details{}
		}
		d["mirror"] = c.mirror
	}

	e := audit.Event{Kind: audit.Change, Actor: c.by, ClientID: c.clientID, Action: c.action, Resource: resource,
		Name: name, Outcome: audit.Success, Details: d}
	if err := kerr.TypedErrorForCode(code); err != nil {
		e.Outcome, e.Error = outcomeOf(err), err.Message
	}
	return e
}

func (c *change) record(resource, name string, code int16, d audit.Details) {
	c.add(c.event(resource, name, code, d))
}

// recordRoutine records a change whose repeats are only counted. latest has the details in which repeats may differ.
func (c *change) recordRoutine(resource, name string, code int16, d, latest audit.Details) {
	e := c.event(resource, name, code, d)
	e.Routine = true
	if e.Outcome == audit.Success || e.Outcome == audit.Unknown { // the keys of a rejected request have no bound
		e.Latest = latest
	}
	c.add(e)
}

func (c *change) add(e audit.Event) {
	queued := c.log.Record(e)
	c.flush = c.flush || queued && (e.Outcome == audit.Success || e.Outcome == audit.Unknown)
}

// outcomeOf calls an error a failure only if nothing can have changed.
func outcomeOf(err *kerr.Error) audit.Outcome {
	switch err {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed:
		return audit.Denied
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.ThrottlingQuotaExceeded, kerr.ElectionNotNeeded,
		kerr.PreferredLeaderNotAvailable, kerr.EligibleLeadersNotAvailable:
		return audit.Failure
	case kerr.UnknownServerError, kerr.ConcurrentTransactions:
		return audit.Unknown
	}
	if err.Retriable {
		return audit.Unknown
	}
	return audit.Failure
}
