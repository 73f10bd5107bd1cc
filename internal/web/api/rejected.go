package api

import (
	"errors"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/web/problem"
)

// A worker's HTTP request can fail before it causes any Kafka request, and those that it causes name no group. So this
// file tells the diagnosis of its errors, under the codes that a Kafka client would get.

// statusCodes has the errors that a request can meet without a code from a broker.
var statusCodes = map[int]*kerr.Error{
	http.StatusNotFound:              kerr.UnknownTopicOrPartition,
	http.StatusRequestEntityTooLarge: kerr.MessageTooLarge,
	http.StatusUnprocessableEntity:   kerr.InvalidRecord,
	http.StatusInsufficientStorage:   kerr.KafkaStorageError,
}

// noteUnreadBody notes a body that is too large, whoever has sent it: only the body would name a group or a queue.
func (c *call) noteUnreadBody(p *problem.Problem) {
	if p.Status == http.StatusRequestEntityTooLarge {
		c.noteRejection(telemetry.Rejection{Request: kmsg.Produce, Code: kerr.MessageTooLarge.Code, Detail: p.Detail})
	}
}

// noteFailure notes what a worker's request has ended in, if the node or the records are the cause. The node has
// retried for as long as the request took.
func (c *call) noteFailure(p *problem.Problem, took time.Duration) {
	code := statusCodes[p.Status]
	if e, ok := errors.AsType[*front.Error](p.Cause); ok && code == nil && p.Status >= http.StatusInternalServerError {
		code = e.Code
	}
	if code == nil {
		return
	}

	r := telemetry.Rejection{
		Request: kmsg.Produce, Code: code.Code, Topic: c.failedTopic, Detail: p.Detail, Steps: int(took / telemetry.Step),
	}
	if c.r.PathValue("group") != "" { // a take, which has mostly waited for records
		r.Request, r.Steps = kmsg.ShareFetch, 0
	}
	c.noteRejection(r)
}

// noteDenial returns p.
func (c *call) noteDenial(n need, p *problem.Problem) *problem.Problem {
	if c.worksFor == "" {
		return p
	}

	r := telemetry.Rejection{Request: kmsg.Fetch, Code: kerr.GroupAuthorizationFailed.Code}
	if n.kind == auth.Topic {
		r.Code, r.Topic = kerr.TopicAuthorizationFailed.Code, n.name
	}
	if n.op == auth.Write {
		r.Request = kmsg.Produce
	}

	c.noteRejection(r)
	return p
}

func (c *call) noteRejection(r telemetry.Rejection) {
	r.Client = telemetry.Client{Principal: c.who.Name, ID: front.ClientID, Host: c.who.Host}
	r.Group = c.worksFor
	c.Rejected(r)
}
