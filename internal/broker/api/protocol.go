package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/group"
	"sekali/internal/share"
	webapi "sekali/internal/web/api"
)

// MetadataTopic is what the quorum of a Kafka cluster keeps its metadata in.
const MetadataTopic = "__cluster_metadata"

// OrEmpty is the text, or "" where a request gives none.
func OrEmpty(v *string) string {
	if v == nil {
		return ""
	}
	return *v
}

// NonEmpty returns a pointer to v, or nil if v is empty, for a field of a response that has null in place of "".
func NonEmpty(v string) *string {
	if v == "" {
		return nil
	}
	return &v
}

// JoinAnswer is the answer to a JoinGroup. An error leaves the protocol out: empty up to version 6, null above, since
// clients throw on the other form.
func JoinAnswer(req *kmsg.JoinGroupRequest, out *group.JoinOut, code *kerr.Error) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
	resp.ErrorCode = CodeNumber(code)
	resp.Generation, resp.MemberID = out.Generation, out.Member
	if code != nil {
		if req.Version < 7 {
			resp.Protocol = new("")
		}
		return resp
	}

	resp.ProtocolType, resp.Protocol = new(out.ProtocolType), new(out.Protocol)
	resp.LeaderID, resp.SkipAssignment = out.Leader, out.SkipAssignment
	for _, m := range out.Members {
		resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{
			MemberID: m.Member, InstanceID: NonEmpty(m.Instance), ProtocolMetadata: m.Metadata})
	}
	return resp
}

// OrBytes is b, or an empty slice for nil, which is encoded as null otherwise.
func OrBytes(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// Versions of the requests about committed offsets.
const (
	// CommitByID is the version from which OffsetCommit and OffsetFetch name topics by id, TxnCommitByID that of
	// TxnOffsetCommit.
	CommitByID    = 10
	TxnCommitByID = 6
	// TxnCommitAdds is the version from which TxnOffsetCommit registers the partition of the group (KIP-890).
	TxnCommitAdds = 5
)

// The operations that a client may do, as bit fields over Kafka's AclOperation numbers. They hold without an
// authorizer, where every operation that applies to a resource is allowed.
const (
	TopicOperations   = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	ClusterOperations = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
	NoOperations      = -1 << 31 // not asked for
)

// TopicError is a topic of a Metadata response that has only an error code.
func TopicError(name *string, code int16) kmsg.MetadataResponseTopic {
	return kmsg.MetadataResponseTopic{Topic: name, ErrorCode: code, AuthorizedOperations: NoOperations}
}

// Await turns a call with a callback into one that waits.
func Await[T any](call func(done func(T, *kerr.Error))) (T, *kerr.Error) {
	type answer struct {
		v    T
		code *kerr.Error
	}
	ch := make(chan answer, 1)
	call(func(v T, code *kerr.Error) { ch <- answer{v, code} })
	a := <-ch
	return a.v, a.code
}

// The key types of FindCoordinator.
const (
	CoordinatorGroup = 0
	CoordinatorTxn   = 1
)

// The listener and the principal of connections in memory.
const (
	// InProcessName names the listener of connections in memory, which every node has.
	InProcessName = "IN_PROCESS"
	// InProcessHost is what that listener advertises. No resolver knows such a name.
	InProcessHost = "node-%d.sekali.invalid"
	InProcessPort = 9092

	// OwnerPrincipal is a super user that no login can be: those are all of the type User.
	OwnerPrincipal = "Process:sekali"
	OwnerHost      = "127.0.0.1"
)

// Why the requests of a whole feature of Kafka are rejected, and what to use in its place.
const (
	NoShareState       = "share groups have no share coordinator: their group coordinator keeps their state"
	NoStreamsGroups    = "streams groups (KIP-1071) are not supported: set group.protocol=classic"
	NoDelegationTokens = "delegation tokens (KIP-48) are not supported: use SCRAM users or client certificates"
	NoUnregister       = "a node is not unregistered by a request: use sekali cluster remove"
)

// WritesTopic keeps the Idempotency-Keys of /v1/writes. To the store it is a topic like any other.
const WritesTopic = webapi.WritesTopic

// MemberHost is how groups name the machine of a member: as Java prints an address that has no name.
func MemberHost(c Caller) string { return "/" + c.Who().Host }

// GroupOperations is the bit field of KIP-430 for a group, with everything allowed: read, delete, describe, describe
// and alter configs.
const GroupOperations = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11

// IsClaim reports whether a TxnOffsetCommit claims records of a share group in place of staging offsets.
func IsClaim(req *kmsg.TxnOffsetCommitRequest) bool {
	return share.Claims(req.MemberID)
}
