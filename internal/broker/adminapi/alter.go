package adminapi

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
)

// resource names one thing that has settings.
type resource struct {
	kind kmsg.ConfigResourceType
	name string
}

// AlterConfigs replaces the whole set of a resource's own settings; what is not named falls back to its default.
// sekali's own settings stay unless they are named: tools that send this request know only Kafka's, and would end the
// window of message ids, or a protection, without meaning to.
func (s *Handlers) AlterConfigs(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.AlterConfigsRequest)
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	count := map[resource]int{}
	for _, res := range req.Resources {
		count[resource{res.ResourceType, res.ResourceName}]++
	}
	b := &batch{validateOnly: req.ValidateOnly}
	for _, res := range req.Resources {
		at := resource{res.ResourceType, res.ResourceName}
		out := kmsg.AlterConfigsResponseResource{ResourceType: at.kind, ResourceName: at.name}
		no := twice(count[at])
		if no == nil {
			no = r.Change(func() *api.Refused { return s.replaceConfigs(at, author{caller: r.Caller}, res.Configs, b) })
		}
		b.endItem(no)
		resp.Resources = append(resp.Resources, out)
	}

	inForce := s.awaitingSettings(r)
	for i, no := range b.commit(context.Background(), r, s.store) {
		if no == nil && !req.ValidateOnly {
			no = inForce()
		}
		if no != nil {
			resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage = no.Code, new(no.Why)
		}
	}
	return resp
}

func (s *Handlers) replaceConfigs(at resource, by author, configs []kmsg.AlterConfigsRequestResourceConfig,
	b *batch) *api.Refused {
	set := map[string]string{}
	for _, c := range configs {
		if _, dup := set[c.Name]; dup {
			return api.Refuse(kerr.InvalidRequest, "Error due to duplicate config keys")
		}
		if c.Value == nil {
			return api.Refuse(kerr.InvalidRequest, "Null value not supported for : "+c.Name)
		}
		set[c.Name] = *c.Value
	}
	if at.kind == kmsg.ConfigResourceTypeBrokerLogger {
		return unknownResource(at.kind) // the level of a logger can only be altered incrementally
	}
	if no := s.guardLetterTopic(at, set); no != nil {
		return no
	}
	return s.alterResource(at, by, b, func(own map[string]string, _ func(string) (string, bool)) error {
		maps.DeleteFunc(own, func(name, _ string) bool { return !strings.HasPrefix(name, "sekali.") })
		for name, value := range set {
			own[name] = value
		}
		return nil
	})
}

// IncrementalAlterConfigs sets, deletes, appends to and subtracts from single settings (KIP-339). All changes of
// one resource hold or none does.
func (s *Handlers) IncrementalAlterConfigs(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.IncrementalAlterConfigsRequest)
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	count := map[resource]int{}
	for _, res := range req.Resources {
		count[resource{res.ResourceType, res.ResourceName}]++
	}
	b := &batch{validateOnly: req.ValidateOnly}
	for _, res := range req.Resources {
		at := resource{res.ResourceType, res.ResourceName}
		out := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: at.kind, ResourceName: at.name}
		no := twice(count[at])
		by := authorOf(r, &res.UnknownTags)
		change := func() *api.Refused { return s.changeConfigs(at, by, res.Configs, b) }
		if no == nil && at.kind == kmsg.ConfigResourceTypeBrokerLogger { // not stored, so it needs no quorum
			no = change()
		} else if no == nil {
			no = r.Change(change)
		}
		b.endItem(no)
		resp.Resources = append(resp.Resources, out)
	}

	inForce := s.awaitingSettings(r)
	for i, no := range b.commit(context.Background(), r, s.store) {
		stored := !req.ValidateOnly && req.Resources[i].ResourceType != kmsg.ConfigResourceTypeBrokerLogger
		if no == nil && stored {
			no = inForce()
		}
		if no != nil {
			resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage = no.Code, new(no.Why)
		}
	}
	return resp
}

func twice(n int) *api.Refused { return api.Again(n > 1) }

func (s *Handlers) changeConfigs(at resource, by author, ops []kmsg.IncrementalAlterConfigsRequestResourceConfig,
	b *batch) *api.Refused {
	seen := map[string]bool{}
	for _, op := range ops {
		switch {
		case seen[op.Name]:
			return api.Refuse(kerr.InvalidRequest, "Error due to duplicate config keys")
		case op.Op < kmsg.IncrementalAlterConfigOpSet || op.Op > kmsg.IncrementalAlterConfigOpSubtract:
			return api.Refuse(kerr.InvalidRequest, "Unknown operation on "+op.Name)
		case op.Op != kmsg.IncrementalAlterConfigOpDelete && op.Value == nil:
			return api.Refuse(kerr.InvalidRequest, "Null value not supported for : "+op.Name)
		}
		seen[op.Name] = true
	}
	if at.kind == kmsg.ConfigResourceTypeBrokerLogger {
		if no := s.nodeResource(at.name); no != nil {
			return no
		}
		return s.setLogger(ops, b.validateOnly)
	}
	if at == (resource{kind: kmsg.ConfigResourceTypeBroker}) && len(ops) > 0 &&
		strings.HasPrefix(ops[0].Name, settings.AcceptPrefix) {
		return s.acceptSettings(ops, b.validateOnly)
	}
	return s.alterResource(at, by, b, func(own map[string]string, list func(string) (string, bool)) error {
		for _, op := range ops {
			if no := applyOp(own, op, list); no != nil {
				return no
			}
		}
		return nil
	})
}

// applyOp changes one setting. list returns the value a list setting has now, false if the setting is no list.
func applyOp(own map[string]string, op kmsg.IncrementalAlterConfigsRequestResourceConfig,
	list func(string) (string, bool)) *api.Refused {
	switch op.Op {
	case kmsg.IncrementalAlterConfigOpSet:
		own[op.Name] = *op.Value
		return nil
	case kmsg.IncrementalAlterConfigOpDelete:
		delete(own, op.Name)
		return nil
	}
	value, ok := list(op.Name)
	if !ok {
		return api.Refuse(kerr.InvalidConfig, "Config value append or subtract is not allowed for config key: "+op.Name)
	}
	if v, set := own[op.Name]; set {
		value = v
	}
	parts := settings.SplitList(value)
	for _, p := range settings.SplitList(*op.Value) {
		i := slices.Index(parts, p)
		switch {
		case op.Op == kmsg.IncrementalAlterConfigOpAppend && i < 0:
			parts = append(parts, p)
		case op.Op == kmsg.IncrementalAlterConfigOpSubtract && i >= 0:
			parts = slices.Delete(parts, i, i+1)
		}
	}

	own[op.Name] = strings.Join(parts, ",")
	if len(own[op.Name]) > math.MaxInt16 { // no response could describe it
		return api.Refuse(kerr.InvalidConfig, op.Name+" would be longer than 32767 bytes.")
	}
	return nil
}

// alterFunc changes a resource's own settings in place. list returns the value that a list setting has by default,
// false if the setting is no list.
type alterFunc func(own map[string]string, list func(string) (string, bool)) error

// alterResource changes the own settings of this node or all nodes, or adds the change of a topic or a group to b.
func (s *Handlers) alterResource(at resource, by author, b *batch, fn alterFunc) *api.Refused {
	switch at.kind {
	case kmsg.ConfigResourceTypeTopic:
		if at.name == "" {
			return api.Refuse(kerr.InvalidRequest, "Name a topic; the defaults for all topics are the broker's settings.")
		}
		t, no := s.topicResource(at.name)
		if no != nil {
			return no
		}
		s.alterTopic(t, by, b, fn)
		return nil
	case kmsg.ConfigResourceTypeBroker:
		if at.name != "" {
			if no := s.nodeResource(at.name); no != nil {
				return no
			}
		}
		err := s.settings.Change(at.name == "", b.validateOnly, func(own map[string]string) error {
			return fn(own, s.settings.ListValue)
		})
		if err != nil {
			return api.RefuseErr(err)
		}
		return nil
	case kmsg.ConfigResourceTypeGroupConfig:
		return s.alterGroupSettings(at.name, by, b, fn)
	}
	return unknownResource(at.kind)
}

func (s *Handlers) alterTopic(t *store.Topic, by author, b *batch, fn alterFunc) {
	defaults := s.store.Defaults()
	list := func(name string) (string, bool) { return defaults.Value(name), topicList(name) }
	gap := s.windowGap(t, by, defaults, func(own map[string]string) error { return fn(own, list) })
	var old, set map[string]string
	change := func(own map[string]string) (map[string]string, error) {
		old, set = maps.Clone(own), own
		if err := fn(own, list); err != nil {
			return nil, err
		}
		if no := by.check(t, old, own); no != nil {
			return nil, no
		}
		if no := s.checkTopicLevel(old, own); no != nil {
			return nil, no
		}
		if gap != nil && windowChangeOf(old, own, defaults).widens() { // another request may have widened it meanwhile
			return nil, gap
		}
		return own, nil
	}
	b.add(store.EditSettings(t.ID, change), func(err error) *api.Refused {
		if err != nil {
			return api.RefuseErr(err)
		}
		if !b.validateOnly {
			logShortened(s.log, t.Name, old, set, defaults)
			logProtection(s.log, t.Name, old, set)
		}
		return nil
	})
}

// topicList reports whether a topic setting is a list.
func topicList(name string) bool {
	return slices.ContainsFunc(store.Settings(), func(t store.Setting) bool {
		return t.Name == name && kmsg.ConfigType(t.Type) == kmsg.ConfigTypeList
	})
}
