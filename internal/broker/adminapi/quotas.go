package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
	"sekali/internal/feature"
)

// DescribeClientQuotas lists the entities that a filter finds, with their quotas.
func (s *Handlers) DescribeClientQuotas(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeClientQuotasRequest)
	resp := req.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	if no := checkQuotaFilter(req.Components); no != nil {
		resp.ErrorCode, resp.ErrorMessage = no.Code, new(no.Why)
		return resp
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	var filter []quota.Match
	for _, c := range req.Components {
		filter = append(filter,
			quota.Match{Part: quota.Part{Type: c.EntityType, Name: c.Match}, Any: c.MatchType == kmsg.QuotasMatchTypeAny})
	}
	for _, e := range s.quotas.Table().Find(filter, req.Strict) {
		var out kmsg.DescribeClientQuotasResponseEntry
		for _, p := range e.Entity.Parts() {
			out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: p.Type, Name: p.Name})
		}
		named := e.Values.Named()
		for _, key := range slices.Sorted(maps.Keys(named)) {
			out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key, Value: named[key]})
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}

func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) *api.Refused {
	seen := map[string]bool{}
	for _, c := range components {
		switch {
		case c.EntityType == "":
			return api.Refuse(kerr.InvalidRequest, "Invalid empty entity type.")
		case seen[c.EntityType]:
			return api.Refuse(kerr.InvalidRequest,
				"Entity type "+api.Clip(c.EntityType)+" cannot appear more than once in the filter.")
		case !slices.Contains([]string{quota.TypeUser, quota.TypeClient, quota.TypeIP}, c.EntityType):
			return api.Refuse(kerr.UnsupportedVersion, "Unsupported entity type "+api.Clip(c.EntityType))
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return api.Refuse(kerr.InvalidRequest, fmt.Sprintf("Unknown match type %d", c.MatchType))
		case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match == nil:
			return api.Refuse(kerr.InvalidRequest, "Request specified MATCH_TYPE_EXACT, but set match string to null.")
		case c.MatchType != kmsg.QuotasMatchTypeExact && c.Match != nil:
			return api.Refuse(kerr.InvalidRequest,
				"Request specified "+c.MatchType.String()+", but also specified a match string.")
		}
		seen[c.EntityType] = true
	}
	if seen[quota.TypeIP] && (seen[quota.TypeUser] || seen[quota.TypeClient]) {
		return api.Refuse(kerr.InvalidRequest, "Invalid entity filter component combination. IP filter component should "+
			"not be used with user or clientId filter component.")
	}
	return nil
}

// quotaChange is one entity of an AlterClientQuotas request: what to change, or why not.
type quotaChange struct {
	quota.Change
	parts []quota.Part
	no    *api.Refused
}

// AlterClientQuotas stores the valid entries of a request in one durable step.
func (s *Handlers) AlterClientQuotas(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.AlterClientQuotasRequest)
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	all := planQuotas(req, s.settings.HostResolver(r.Caller.Context()))
	var valid []quota.Change
	for i := range all {
		if all[i].no == nil {
			valid = append(valid, all[i].Change)
		}
	}
	var failed *api.Refused
	if len(valid) > 0 {
		failed = r.Change(func() *api.Refused { return s.storeQuotas(valid, req.ValidateOnly) })
	}
	for _, c := range all {
		var out kmsg.AlterClientQuotasResponseEntry
		for _, p := range c.parts {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: p.Type, Name: p.Name})
		}
		if no := cmp.Or(c.no, failed); no != nil {
			out.ErrorCode, out.ErrorMessage = no.Code, new(no.Why)
		} else if !req.ValidateOnly {
			s.log.Info("quotas changed", "by", r.Caller.Who().Name, "entity", api.Clip(c.Entity.String()),
				"now", s.quotas.Table().Values(c.Entity).Named())
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}

// planQuotas checks every entry. An entity that occurs more than once is rejected, and listed once.
func planQuotas(req *kmsg.AlterClientQuotasRequest, resolve quota.Resolver) (all []quotaChange) {
	seen := map[quota.Entity]int{}
	for _, e := range req.Entries {
		var c quotaChange
		for _, p := range e.Entity {
			c.parts = append(c.parts, quota.Part{Type: p.Type, Name: p.Name})
		}
		entity, err := quota.ParseEntity(c.parts)
		if first, twice := seen[entity]; twice {
			all[first].no = api.Refuse(kerr.InvalidRequest, "The entity is named more than once.")
			continue
		}
		if err == nil {
			var ops []quota.Op
			for _, op := range e.Ops {
				ops = append(ops, quota.Op{Key: op.Key, Value: op.Value, Remove: op.Remove})
			}
			seen[entity], c.parts = len(all), entity.Parts()
			slices.Reverse(c.parts) // Kafka responds with the client id before the user
			c.Change, err = quota.NewChange(entity, ops, resolve)
		}
		if err != nil {
			c.no = api.Refuse(kerr.InvalidRequest, "Invalid quota: "+err.Error()+".")
		}
		all = append(all, c)
	}
	return all
}

func (s *Handlers) storeQuotas(changes []quota.Change, validateOnly bool) *api.Refused {
	ctx := context.Background()
	apply := func() error { return s.quotas.Apply(ctx, changes, validateOnly) }
	var err error
	if !validateOnly && slices.ContainsFunc(changes, quota.Change.Sets) {
		if err = s.quotas.Apply(ctx, changes, true); err == nil {
			err = s.store.UseFeature(feature.Quotas)
		}
	}
	if err == nil {
		err = s.store.Needed(apply) // a quota may be what stops the client that has filled the disk
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, quota.ErrTooMany):
		return api.Refuse(kerr.PolicyViolation, err.Error())
	}
	s.log.Error("quotas were not stored", "err", err)
	return api.RefuseErr(err)
}
