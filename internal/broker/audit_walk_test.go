package broker

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/cluster/status"
	"sekali/internal/front/fronttag"
	"sekali/internal/twophase"
)

// requestOf builds a request from the JSON of its fields.
func requestOf(t *testing.T, key kmsg.Key, version int16, fields string) kmsg.Request {
	r, in := key.Request(), json.NewDecoder(strings.NewReader(fields))
	in.DisallowUnknownFields()
	if err := in.Decode(r); err != nil {
		t.Fatal(key.Name(), err)
	}
	r.SetVersion(version)
	return r
}

const commitJSON = `{"Group":"g","Generation":-1,"Topics":[{"Topic":"t","Partitions":[{"Offset":7}]}]}`

// Every request is in one of these two lists, or among auditedRequests.
var (
	readingRequests = []kmsg.Key{
		kmsg.ApiVersions, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.OffsetForLeaderEpoch, kmsg.FindCoordinator,
		kmsg.DescribeGroups, kmsg.ListGroups, kmsg.ConsumerGroupDescribe, kmsg.DescribeTransactions, kmsg.ListTransactions,
		kmsg.DescribeACLs, kmsg.DescribeConfigs, kmsg.DescribeLogDirs, kmsg.ListPartitionReassignments,
		kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials, kmsg.DescribeCluster, kmsg.DescribeProducers,
		kmsg.ListConfigResources, kmsg.DescribeTopicPartitions, kmsg.GetTelemetrySubscriptions,
		kmsg.ShareGroupDescribe, kmsg.DescribeShareGroupOffsets,
	}
	// The work of producers and consumers. TestAuditOfLogins covers SASL.
	trafficRequests = []kmsg.Key{
		kmsg.Produce, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.JoinGroup, kmsg.SyncGroup,
		kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.PushTelemetry, kmsg.SASLHandshake, kmsg.SASLAuthenticate,
		kmsg.ShareGroupHeartbeat, kmsg.ShareFetch, kmsg.ShareAcknowledge,
	}
)

type auditedRequest struct {
	r    kmsg.Request
	want string // words of its line
}

func auditedRequests(t *testing.T) []auditedRequest {
	const (
		first  = `"Topics":[{"Topic":"t","Partitions":[0]}]`
		config = `{"Resources":[{"ResourceType":"TOPIC","ResourceName":"n","Configs":[{"Name":"retention.ms","Value":"9"}]}]}`
		acl    = `"ResourceType":"TOPIC","ResourcePatternType":"LITERAL","Operation":"READ","PermissionType":"ALLOW"`
		txn    = `{"TransactionalID":"x","TransactionTimeoutMillis":60000}`
	)
	terminate := requestOf(t, kmsg.InitProducerID, 4, txn).(*kmsg.InitProducerIDRequest)
	fronttag.AttachStart(&terminate.UnknownTags, 1)
	nodes := func(change string) kmsg.Request {
		r := &kmsg.DescribeQuorumRequest{}
		r.UnknownTags.Set(status.ChangeTag, []byte(change))
		return r
	}
	return []auditedRequest{
		{requestOf(t, kmsg.Metadata, 1, `{"Topics":[{"Topic":"auto"}]}`), "CreateTopics auto,outcome:success automatic:true"},
		{requestOf(t, kmsg.CreateTopics, 2, `{"Topics":[{"Topic":"n","NumPartitions":2,"ReplicationFactor":1}]}`),
			"CreateTopics,resource:TOPIC,name:n,outcome:success partitions:2"},
		{requestOf(t, kmsg.CreatePartitions, 0, `{"Topics":[{"Topic":"n","Count":3}]}`), "success partitions:3"},
		{requestOf(t, kmsg.AlterConfigs, 0, config), "success set:{retention.ms:9}"},
		{requestOf(t, kmsg.IncrementalAlterConfigs, 1, config), "success set:{retention.ms:9}"},
		{requestOf(t, kmsg.IncrementalAlterConfigs, 1, `{"Resources":[{"ResourceType":"BROKER",
			"Configs":[{"Name":"max.connections","Value":"500"}]}]}`), "NODE success max.connections:500"},
		{requestOf(t, kmsg.DeleteRecords, 0, `{"Topics":[{"Topic":"n","Partitions":[{"Partition":1,"Offset":-1}]}]}`),
			"success before:0,partition:1"},
		{requestOf(t, kmsg.DeleteTopics, 1, `{"TopicNames":["n"]}`), "DeleteTopics name:n,outcome:success"},
		{requestOf(t, kmsg.CreateACLs, 1, `{"Creations":[{`+acl+`,"ResourceName":"t","Principal":"User:z","Host":"*"}]}`),
			"CreateACLs name:t,outcome:success operation:READ principal:User:z"},
		{requestOf(t, kmsg.DeleteACLs, 1, `{"Filters":[{`+acl+`}]}`), "DeleteACLs name:t,outcome:success principal:User:z"},
		{&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "z",
			Mechanism: 1, Iterations: 4096, Salt: []byte("s3cret"), SaltedPassword: []byte(strings.Repeat("s3cret..", 4))}}},
			"USER,name:z,outcome:success,details:{mechanism:SCRAM-SHA-256,operation:set}"},
		{requestOf(t, kmsg.AlterClientQuotas, 0, `{"Entries":[{"Entity":[{"Type":"client-id"},{"Type":"user","Name":"zoe"}],
			"Ops":[{"Key":"producer_byte_rate","Value":1000}]}]}`), "QUOTA zoe success producer_byte_rate:1000"},
		{requestOf(t, kmsg.AlterPartitionAssignments, 0, `{"Topics":[{"Topic":"t","Partitions":[{"Replicas":[9]}]}]}`),
			"name:t,outcome:failure nodes:[9]"},
		{requestOf(t, kmsg.AlterReplicaLogDirs, 1, `{"Dirs":[{"Dir":"/other",`+first+`}]}`), "failure dir:/other"},
		{requestOf(t, kmsg.ElectLeaders, 1, `{"ElectionType":1,`+first+`}`), "name:t ELECTION_NOT_NEEDED unclean:true"},
		{requestOf(t, kmsg.UpdateFeatures, 0, `{"FeatureUpdates":[{"Feature":"group.version","MaxVersionLevel":1}]}`),
			"name:group.version,outcome:success"},
		{nodes(`{"action":"remove","node":2}`), "ChangeNode name:2,outcome:failure operation:remove"},
		{nodes(`{"action":"skip_lost","accept_loss":true,"partition":"t-0"}`), "AcceptLoss name:t-0,outcome:failure"},
		{nodes(`{"action":"claim_tier"}`), "ClaimTier,resource:CLUSTER outcome:failure"},
		{requestOf(t, kmsg.OffsetCommit, 2, commitJSON), "name:g,outcome:success,details:{topic:t},latest:{0:7}"},
		{requestOf(t, kmsg.LeaveGroup, 3, `{"Group":"g","Members":[{"InstanceID":"i"}]}`), "UNKNOWN_MEMBER_ID instance:i"},
		{requestOf(t, kmsg.OffsetDelete, 0, `{"Group":"g","Topics":[{"Topic":"auto","Partitions":[{}]}]}`),
			"OffsetDelete name:g,outcome:success topic:auto"},
		{requestOf(t, kmsg.AlterShareGroupOffsets, 0, `{"GroupID":"q","Topics":[{"Topic":"t","Partitions":[{}]}]}`),
			"AlterShareGroupOffsets name:q,outcome:success offset:0 topic:t"},
		{requestOf(t, kmsg.DeleteShareGroupOffsets, 0, `{"GroupID":"q","Topics":[{"Topic":"t"}]}`),
			"DeleteShareGroupOffsets name:q,outcome:success topic:t"},
		{requestOf(t, kmsg.DeleteGroups, 0, `{"Groups":["g"]}`), "DeleteGroups name:g,outcome:success"},
		{requestOf(t, kmsg.InitProducerID, 0, txn), "InitProducerID,resource:TRANSACTIONAL_ID,name:x,outcome:success"},
		{terminate, "TerminateTransaction name:x"},
		{at(twophase.Call{Op: twophase.Recover}.Request("y"), 5), "RecoverTransaction name:y,outcome:success"},
		{requestOf(t, kmsg.WriteTxnMarkers, 1, `{"Markers":[{"ProducerID":5,`+first+`}]}`), "commit:false producer_id:5"},
	}
}

func TestEveryRequestThatChangesIsAudited(t *testing.T) {
	s, log := startAudited(t)
	c, known := s.dial(), slices.Concat(readingRequests, trafficRequests)
	for _, a := range auditedRequests(t) {
		call[kmsg.Response](t, c, a.r)
		log.want("event:change,principal:User:ANONYMOUS,host:127.0.0.1,via:kafka,listener:PLAINTEXT " + a.want)
		known = append(known, kmsg.Key(a.r.Key()))
	}
	for _, r := range s.routes {
		if !slices.Contains(known, r.key) {
			t.Errorf("%s needs a row in package changes and in auditedRequests, unless it administers nothing", r.key.Name())
		}
	}
	for _, gc := range guardCases(s.store.Catalog().ByName["t"].ID) {
		log.checkUnchangedOrAudited(kmsg.NameForKey(gc.r.Key()), func() { call[kmsg.Response](t, c, gc.r) })
	}
}

// checkUnchangedOrAudited fails if do changes topics, settings, users, ACLs or quotas without an event. It returns the
// new lines.
func (l *trail) checkUnchangedOrAudited(what string, do func()) string {
	n := l.n
	state := func() string {
		topics := map[string]string{}
		for name, topic := range n.store.Catalog().ByName {
			topics[name] = fmt.Sprint(topic.ID, len(topic.Partitions), topic.Config.Set)
		}
		return fmt.Sprintf("%v %v %v %v %v %v", topics, n.store.BrokerConfig(""), n.store.BrokerConfig(n.settings.NodeName()),
			n.auth.Users(), n.limiter.Version(), n.auth.Find(auth.Filter{Type: auth.AnyResource, Pattern: auth.AnyPattern,
				Operation: auth.AnyOperation, Permission: auth.AnyPermission}))
	}
	before := state()
	do()
	text := l.next()
	if after := state(); after != before && !hasAuditLine(text, "event:change outcome:success") {
		n.t.Errorf("%s left no event, but changed\n%s to\n%s", what, before, after)
	}
	return text
}

func TestEveryRequestThatIsDeniedIsAudited(t *testing.T) {
	s, log := startAudited(t)
	for i, gc := range guardCases(s.store.Catalog().ByName["t"].ID) {
		user := fmt.Sprint("user", i) // so that no denial repeats another
		s.user(user, user, auth.SHA256)
		call[kmsg.Response](t, s.loggedIn(user), gc.r)
		if text := log.next(); !hasAuditLine(text, "event:denial,principal:User:"+user+",host:127.0.0.1") ||
			hasAuditLine(text, "event:change outcome:success") {
			t.Errorf("%s version %d:\n%s", kmsg.NameForKey(gc.r.Key()), gc.r.GetVersion(), text)
		}
	}
}

func TestEveryHTTPRouteIsAudited(t *testing.T) {
	writesRecords := []string{"POST /v1/topics/t/record", produceT, postWrites, "POST /topics/t",
		"POST /topics/t/partitions/0"}
	s, log := startAudited(t)
	admin, walked := s.webClient(), map[string]bool{"/console": true} // the console takes only GET and HEAD
	for i, g := range webGuards {
		method, path, _ := strings.Cut(strings.TrimSuffix(g.line, "?topic=t"), " ")
		walked[strings.TrimSuffix(admin.spec.route(path), "/")] = true
		line := strings.Replace(g.line, "PUT /v1/topics/t", "PUT /v1/topics/new", 1)
		text := log.checkUnchangedOrAudited(line, func() { admin.do(line, g.body, guardHeaders(line)...) })
		want := method != "GET" && !slices.Contains(writesRecords, line) && !strings.HasPrefix(line, postQueue) ||
			line == postQueue+"redrive" || line == postQueue+"dismiss"
		if want != hasAuditLine(text, "event:change,principal:User:ANONYMOUS,host:127.0.0.1,via:http,listener:PLAINTEXT") {
			t.Errorf("%s: want an event: %v, got\n%s", line, want, text)
		}
		if user := fmt.Sprint("user", i); g.needs != nil {
			s.user(user, user, auth.SHA256)
			s.webAs(user).want(403, "", line, g.body, guardHeaders(line)...)
			log.want("event:denial,principal:User:" + user + ",host:127.0.0.1,via:http,listener:SASL_PLAINTEXT")
		}
	}
	for pattern := range s.webRoutes() { // TestHTTPRoutesAgainstRights demands a row for each method
		if !walked[strings.TrimSuffix(strings.TrimSuffix(pattern, "{$}"), "/")] {
			t.Errorf("%s has no row in webGuards", pattern)
		}
	}
}
