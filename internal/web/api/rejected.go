package api

import (
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/web/problem"
)

// A worker's HTTP request can fail before it causes any Kafka request, and those that it causes name no group. So this
// file tells the diagnosis of its errors, under the codes that a Kafka client would get.

// writeCodes has the errors of a write that a repeat does not cure.
var writeCodes = map[int]*kerr.Error{
	http.StatusNotFound:              kerr.UnknownTopicOrPartition,
	http.StatusRequestEntityTooLarge: kerr.MessageTooLarge,
	http.StatusUnprocessableEntity:   kerr.InvalidRecord,
}

// noteUnreadBody notes a body that is too large, whoever has sent it: only the body would name a group or a queue.
func (c *call) noteUnreadBody(p *problem.Problem) {
	if p.Status == http.StatusRequestEntityTooLarge {
		c.noteRejection(telemetry.Rejection{Request: kmsg.Produce, Code: kerr.MessageTooLarge.Code, Detail: p.Detail})
	}
}

// noteWriteError returns p.
func (c *call) noteWriteError(topic string, p *problem.Problem) *problem.Problem {
	if code := writeCodes[p.Status]; code != nil && c.worksFor != "" {
		c.noteRejection(telemetry.Rejection{Request: kmsg.Produce, Code: code.Code, Topic: topic, Detail: p.Detail})
	}
	return p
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
