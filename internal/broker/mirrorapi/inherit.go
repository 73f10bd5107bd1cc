package mirrorapi

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/twophase"
)

// inherit serves a mirror's EndTxn, by which a failover hands a prepared transaction to the coordinator of its id.
func (s *Handlers) inherit(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.EndTxnRequest)
	in, code := s.inheritanceOf(req)
	if code == nil {
		code = s.node.Engine.Inherit(in)
	}

	resp := req.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ErrorCode = api.CodeNumber(code)
	return resp
}

// inheritanceOf finds the partitions that a request names, and those that store the offsets of its groups.
func (s *Handlers) inheritanceOf(req *kmsg.EndTxnRequest) (coord.Inheritance, *kerr.Error) {
	asked, _ := fronttag.InheritanceOf(&req.UnknownTags)
	token, err := twophase.ParseToken(asked.Token)
	in := coord.Inheritance{TxnID: req.TransactionalID, Token: token, Finish: asked.Finish}
	if err != nil || in.TxnID == "" {
		return in, kerr.InvalidRequest
	}

	for name, partitions := range asked.Partitions {
		t := s.node.Store.Catalog().ByName[name]
		for _, p := range partitions {
			if t == nil || p < 0 || int(p) >= len(t.Partitions) {
				return in, kerr.UnknownTopicOrPartition
			}
			in.TPs = append(in.TPs, coord.TP{Topic: t.Name, ID: t.ID, Partition: p})
		}
	}

	for _, group := range asked.Groups {
		tp, ok := s.node.Engine.OffsetsTP(string(group))
		if !ok {
			return in, kerr.CoordinatorNotAvailable
		}
		in.TPs = append(in.TPs, tp)
	}
	return in, nil
}
