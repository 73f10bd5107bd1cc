package diagnosis

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
)

// This file decides whose a rejection or a notice is, since Produce and Fetch name no group. It is the group's if it
// fits that group and no other. If it fits another group better, it is a stranger's. Anything between is a guess.

// GroupOfTxnID returns the group or queue after which Process or Work has named a transactional id. They add a dot and
// 26 random characters, so no other instance ever has that id.
func GroupOfTxnID(txnID string) (group string, found bool) {
	const random, alphabet = 26, "abcdefghijklmnopqrstuvwxyz234567"

	dot := len(txnID) - random - 1
	if dot < 0 || txnID[dot] != '.' || strings.TrimLeft(txnID[dot+1:], alphabet) != "" {
		return "", false
	}
	return txnID[:dot], true
}

// Marks returns those whose Claims a diagnosis may need.
func (t *Transactions) Marks() []telemetry.Mark {
	marks := map[telemetry.Mark]bool{}
	add := func(c telemetry.Client, txnID string) {
		marks[telemetry.Mark{Client: c}], marks[c.Neighbours()] = true, true
		if txnID != "" {
			marks[telemetry.Mark{TxnID: txnID}] = true
		}
	}

	for _, r := range t.Rejections {
		if r.Age-r.Wait <= loopWithin {
			add(r.Client, r.TxnID)
		}
	}
	for _, n := range t.Notices {
		if n.Age <= loopWithin && (n.Kind == notice.TimedOut || n.Kind == notice.TakenOver) {
			add(n.Client, n.TxnID)
		}
	}
	return slices.Collect(maps.Keys(marks))
}

// kinship is how sure it is that a client is one of a group's workers.
type kinship int

const (
	stranger kinship = iota
	possible         // a guess, which is worded as one and is never the cause
	matching         // it has no name of its own, but all else fits this group alone
	certain
)

// family is what a group's workers are recognised by.
type family struct {
	*Facts
	clients []telemetry.Client
	txnIDs  []string
}

// family adds to the coordinator's facts those who have failed in the group's name. A queue lists its workers without
// their logins, and only while they fetch.
func (f *Facts) family() *family {
	own := &family{f, slices.Clone(f.Clients), slices.Clone(f.TxnIDs)}
	add := func(c telemetry.Client, txnID string) {
		if !slices.Contains(own.clients, c) {
			own.clients = append(own.clients, c)
		}
		if txnID != "" && !slices.Contains(own.txnIDs, txnID) {
			own.txnIDs = append(own.txnIDs, txnID)
		}
	}

	for _, r := range f.Transactions().Rejections {
		if own.isNamedBy(&r) && f.isRecent(r.Age) {
			add(r.Client, r.TxnID)
		}
	}
	for _, n := range f.Transactions().Notices {
		if named, found := GroupOfTxnID(n.TxnID); found && named == f.Group && n.Kind == notice.TimedOut {
			add(n.Client, "")
		}
	}

	for _, m := range f.Members {
		if !slices.ContainsFunc(own.clients, func(c telemetry.Client) bool { return Client{c.ID, c.Host} == m }) {
			add(telemetry.Client{ID: m.ID, Host: m.Host}, "")
		}
	}
	return own
}

// groupOf returns the group that a request has named, if any.
func groupOf(r *telemetry.Rejection) string {
	named, _ := GroupOfTxnID(r.TxnID)
	return cmp.Or(r.Group, named)
}

// isNamedBy reports whether a request was made for the group.
func (f *family) isNamedBy(r *telemetry.Rejection) bool {
	named := groupOf(r)
	return named != "" && named == f.Group && !r.Client.IsTool() || r.TxnID != "" && slices.Contains(f.txnIDs, r.TxnID)
}

// claims reports whether this group has a claim to a mark of a request, and whether another has. To seek a coordinator
// counts only for Metadata, which is all that can keep a worker from joining without naming the group.
func (f *family) claims(m telemetry.Mark, r *telemetry.Rejection) (own, other bool) {
	for _, c := range f.Transactions().Claims[m] {
		if !c.Sought || r.Request == kmsg.Metadata {
			isOwn := c.Group == notice.Clip(f.Group)
			own, other = own || isOwn, other || !isOwn
		}
	}
	return own, other
}

func (f *family) kinshipOf(r *telemetry.Rejection) (k kinship) {
	named := groupOf(r)
	_, othersTxn := f.claims(telemetry.Mark{TxnID: r.TxnID}, r)
	switch {
	case named != "" && named != f.Group:
		return stranger
	case f.isNamedBy(r):
		return certain
	case r.TxnID != "" && othersTxn:
		return stranger
	}

	own, other := f.claims(telemetry.Mark{Client: r.Client}, r)
	if own {
		k = f.resemblance(r, r.Client)
	}
	for _, c := range f.clients {
		k = max(k, f.resemblance(r, c))
		own = own || c == r.Client || c == telemetry.Client{ID: r.Client.ID, Host: r.Client.Host}
	}

	switch {
	case !other:
		return k
	case !own:
		return stranger
	case f.fitsItsWork(r):
		return min(k, matching)
	}
	return min(k, possible)
}

// libraryID matches the client ids that libraries give to every program that sets none.
var libraryID = regexp.MustCompile(
	`^(|rdkafka|kgo|sarama|kafkajs|sekali-front|(aiokafka|kafka-python|(kafka-python-)?producer)-[0-9.]+)$`)

// resemblance compares the sender of a request with one worker. A worker's producer may have another client id than its
// consumer, and a worker that is deployed anew has another host. An empty principal is an unknown one.
func (f *family) resemblance(r *telemetry.Rejection, worker telemetry.Client) kinship {
	c := r.Client
	otherUser := c.Principal != worker.Principal && c.Principal != "" && worker.Principal != ""
	if otherUser || c.IsTool() && c.ID != worker.ID {
		return stranger
	}

	loggedIn := strings.HasPrefix(c.Principal, auth.UserPrefix) && c.Principal != auth.Anonymous
	sameLogin := loggedIn && c.Principal == worker.Principal
	sameID, sameHost := c.ID == worker.ID, c.Host == worker.Host

	// All clients with one user and id share a quota.
	sharesQuota := r.Quota != "" && (sameLogin || !loggedIn)

	switch {
	case sameID && (sameLogin || sameHost) && !libraryID.MatchString(c.ID):
		return certain
	case sameID && (sameLogin || sameHost) && (sharesQuota || f.fitsItsWork(r)):
		return matching
	case sameLogin && sameHost && (f.fitsItsWork(r) || f.isItsOnlyProducer(r)):
		return matching
	case sameLogin, sameID, sameHost && c.Principal != "": // any program on that host may fail to log in
		return possible
	}
	return stranger
}

// isItsOnlyProducer reports whether a client has the id that Java or kafka-python gives a producer, and no other group
// has a worker with its login and host.
func (f *family) isItsOnlyProducer(r *telemetry.Rejection) bool {
	_, other := f.claims(r.Client.Neighbours(), r)
	return !other && strings.HasPrefix(strings.TrimPrefix(r.Client.ID, "kafka-python-"), "producer-")
}

// fitsItsWork reports whether a request reads the group's input, or has an id that is named after the group.
func (f *family) fitsItsWork(r *telemetry.Rejection) bool {
	readsInput := r.Topic == f.Topic && r.Request != kmsg.Produce && r.TxnID == ""
	return readsInput || f.beginsWithGroup(r.TxnID) || f.beginsWithGroup(r.Client.ID)
}

func (f *family) beginsWithGroup(id string) bool {
	rest, found := strings.CutPrefix(id, f.Group)
	return found && id != "" && (rest == "" || strings.ContainsAny(rest[:1], "-_.:/"))
}

// concerns reports whether a notice is about a producer of the group. A worker that has never come as far as to send
// its offsets has no known transactional id. Its library's client id then counts, unless another group has it too.
func (f *family) concerns(n *notice.Notice) bool {
	if len(f.TxnIDs) > 0 {
		return slices.Contains(f.TxnIDs, n.TxnID)
	}

	r := &telemetry.Rejection{Client: n.Client, TxnID: n.TxnID}
	k := f.kinshipOf(r)
	_, shared := f.claims(telemetry.Mark{Client: n.Client}, r)
	isWorker := func(c telemetry.Client) bool { return c.ID == n.Client.ID && c.Host == n.Client.Host }
	return k >= matching || k == possible && !shared && slices.ContainsFunc(f.clients, isWorker)
}
