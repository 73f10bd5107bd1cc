package adminapi

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
)

const noAuthorizer = "No Authorizer is configured."

// DescribeACLs lists the rules that a filter finds, by resource; 54 without an authorizer.
func (s *Handlers) DescribeACLs(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeACLsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
	if s.authorizer == nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.SecurityDisabled.Code, new(noAuthorizer)
		return resp
	}
	f := auth.Filter{Type: auth.ResourceType(req.ResourceType), Name: req.ResourceName,
		Pattern: auth.PatternType(req.ResourcePatternType), Principal: req.Principal, Host: req.Host,
		Operation: auth.Operation(req.Operation), Permission: auth.Permission(req.PermissionType)}
	if err := f.Check(); err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, new(err.Error())
		return resp
	}
	for _, b := range s.auth.Find(f) {
		n := len(resp.Resources)
		if n == 0 || resp.Resources[n-1].ResourceType != kmsg.ACLResourceType(b.Type) ||
			resp.Resources[n-1].ResourceName != b.Name ||
			resp.Resources[n-1].ResourcePatternType != kmsg.ACLResourcePatternType(b.Pattern) {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern)})
			n++
		}
		last := &resp.Resources[n-1]
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission)})
	}
	return resp
}

// CreateACLs stores rules durably. One that is none is refused by itself.
func (s *Handlers) CreateACLs(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.CreateACLsRequest)
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	var bs []auth.Binding
	var at []int
	for i, c := range req.Creations {
		b := auth.Binding{Type: auth.ResourceType(c.ResourceType), Name: c.ResourceName,
			Pattern: auth.PatternType(c.ResourcePatternType), Principal: c.Principal, Host: c.Host,
			Operation: auth.Operation(c.Operation), Permission: auth.Permission(c.PermissionType)}
		out := &resp.Results[i]
		if s.authorizer == nil {
			out.ErrorCode, out.ErrorMessage = kerr.SecurityDisabled.Code, new(noAuthorizer)
		} else if err := cmp.Or(b.Check(), auth.CheckHost(b.Host)); err != nil {
			out.ErrorCode, out.ErrorMessage = kerr.InvalidRequest.Code, new(err.Error())
		} else if topic := s.openedByMirror(r.Mirror, b); topic != "" {
			out.ErrorCode, out.ErrorMessage = kerr.PolicyViolation.Code, new("it also covers the topic "+topic)
		} else {
			bs, at = append(bs, b), append(at, i)
		}
	}
	if len(bs) == 0 {
		return resp
	}
	err := s.store.MayGrow()
	if err == nil {
		err = r.ChangeErr(func() error { return s.auth.Add(context.Background(), bs) })
	}
	if err != nil {
		s.log.Error("rules were not stored", "err", err)
		for _, i := range at {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = authCode(err)
		}
		return resp
	}
	s.guard.WarnIdleACLs(bs)
	for _, b := range bs {
		s.log.Info("rule added", "by", r.Caller.Who().Name, "resource", b.Type.String(), "name", api.Clip(b.Name),
			"pattern", b.Pattern.String(), "principal", api.Clip(b.Principal), "host", api.Clip(b.Host),
			"operation", b.Operation.String(), "permission", b.Permission.String())
	}
	return resp
}

// DeleteACLs removes the rules that filters find and tells which those were.
func (s *Handlers) DeleteACLs(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DeleteACLsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	var fs []auth.Filter
	var at []int
	for i, c := range req.Filters {
		f := auth.Filter{Type: auth.ResourceType(c.ResourceType), Name: c.ResourceName,
			Pattern: auth.PatternType(c.ResourcePatternType), Principal: c.Principal, Host: c.Host,
			Operation: auth.Operation(c.Operation), Permission: auth.Permission(c.PermissionType)}
		out := &resp.Results[i]
		if s.authorizer == nil {
			out.ErrorCode, out.ErrorMessage = kerr.SecurityDisabled.Code, new(noAuthorizer)
		} else if err := f.Check(); err != nil {
			out.ErrorCode, out.ErrorMessage = kerr.InvalidRequest.Code, new(err.Error())
		} else {
			fs, at = append(fs, f), append(at, i)
		}
	}
	if len(fs) == 0 {
		return resp
	}
	var removed [][]auth.Binding
	err := r.ChangeErr(func() error {
		return s.store.Needed(func() (err error) { // a right has to go on a full disk, too
			removed, err = s.auth.Remove(context.Background(), fs)
			return err
		})
	})
	for n, i := range at {
		out := &resp.Results[i]
		if err != nil {
			out.ErrorCode, out.ErrorMessage = authCode(err)
			continue
		}
		for _, b := range removed[n] {
			out.MatchingACLs = append(out.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern), Principal: b.Principal, Host: b.Host,
				Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission)})
			s.log.Info("rule removed", "by", r.Caller.Who().Name, "resource", b.Type.String(), "name", api.Clip(b.Name),
				"pattern", b.Pattern.String(), "principal", api.Clip(b.Principal), "host", api.Clip(b.Host),
				"operation", b.Operation.String(), "permission", b.Permission.String())
		}
	}
	if err != nil {
		s.log.Error("rules were not removed", "err", err)
	}
	return resp
}

// authCode is the code of a change of rules or users that was not stored.
func authCode(err error) (int16, *string) {
	if errors.Is(err, auth.ErrBinding) {
		return kerr.InvalidRequest.Code, new(err.Error())
	}
	return api.CodeOf(err), new(err.Error())
}
