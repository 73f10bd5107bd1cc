package adminapi

import (
	"log/slog"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/store"
)

// rootLogger is the one logger of the node, by Kafka's name for it (KIP-412). Changes of its level last until the next
// start; the setting sekali.log.level lasts.
const rootLogger = "root"

// DescribeConfigs tells the settings of topics, of the node, of all nodes and of the logger, with their sources,
// synonyms, types and documentation (KIP-133, KIP-226, KIP-569).
func (s *Handlers) DescribeConfigs(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeConfigsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	seen := map[resource]bool{}
	for _, res := range req.Resources {
		out := kmsg.DescribeConfigsResponseResource{ResourceType: res.ResourceType, ResourceName: res.ResourceName}
		at := resource{res.ResourceType, res.ResourceName}
		no := api.Again(seen[at])
		if r.Stale && fronttag.Marked(&res.UnknownTags) {
			no = api.Refuse(kerr.CoordinatorNotAvailable, "This node may lack the latest settings.")
		}
		if seen[at] = true; no == nil {
			out.Configs, no = s.describeResource(&res, req.IncludeSynonyms, req.IncludeDocumentation)
		}
		if no != nil {
			out.ErrorCode, out.ErrorMessage = no.Code, new(no.Why)
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

func (s *Handlers) describeResource(res *kmsg.DescribeConfigsRequestResource, synonyms, docs bool) (
	[]settings.Described, *api.Refused) {
	switch res.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		t, no := s.topicResource(res.ResourceName)
		if no != nil {
			return nil, no
		}
		return settings.ShowFloor(s.settings.DescribeTopic(t.Config, res.ConfigNames, synonyms, docs),
			s.topology.Factor(t)), nil
	case kmsg.ConfigResourceTypeBroker:
		if res.ResourceName == "" {
			return s.settings.DescribeNode(s.topology.View(), res.ConfigNames, true, synonyms, docs), nil
		}
		if no := s.nodeResource(res.ResourceName); no != nil {
			return nil, no
		}
		configs := s.settings.DescribeNode(s.topology.View(), res.ConfigNames, false, synonyms, docs)
		if s.clustered {
			configs = settings.ShowFloor(configs, s.cfg.DefaultFactor())
		}
		return configs, nil
	case kmsg.ConfigResourceTypeBrokerLogger:
		if no := s.nodeResource(res.ResourceName); no != nil {
			return nil, no
		}
		return s.describeLogger(res.ConfigNames), nil
	case kmsg.ConfigResourceTypeGroupConfig:
		if no := groupResource(res.ResourceName); no != nil {
			return nil, no
		}
		return s.settings.DescribeGroup(res.ResourceName, res.ConfigNames, synonyms, docs), nil
	}
	return nil, unknownResource(res.ResourceType)
}

func unknownResource(t kmsg.ConfigResourceType) *api.Refused {
	why := "Unsupported resource type " + strconv.Itoa(int(t))
	switch t {
	case kmsg.ConfigResourceTypeClientMetrics:
		why += ": the one client metrics subscription (KIP-714) is fixed; see sekali.client.metrics.enable."
	case kmsg.ConfigResourceTypeBrokerLogger:
		why += ": a log level is changed with IncrementalAlterConfigs."
	}
	return api.Refuse(kerr.InvalidRequest, why)
}

// topicResource finds the topic a resource names.
func (s *Handlers) topicResource(name string) (*store.Topic, *api.Refused) {
	if t := s.store.Catalog().ByName[name]; t != nil {
		return t, nil
	}
	if !topicNameValid(name) {
		return nil, api.Refuse(kerr.InvalidTopicException, kerr.InvalidTopicException.Description)
	}
	return nil, api.Refuse(kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition.Description)
}

// nodeResource checks that a resource names this node. There is one way to write its number, so that asking for a
// resource twice cannot hide.
func (s *Handlers) nodeResource(name string) *api.Refused {
	if name != strconv.Itoa(int(s.nodeID)) {
		return api.Refuse(kerr.InvalidRequest,
			"Unexpected broker id, expected "+strconv.Itoa(int(s.nodeID))+", but received "+name)
	}
	return nil
}

func (s *Handlers) describeLogger(names []string) []settings.Described {
	if !settings.Asked(names, rootLogger) || s.cfg.LogLevel == nil {
		return nil
	}
	return []settings.Described{{Name: rootLogger, Value: new(s.cfg.LogLevel.Level().String()),
		Source: kmsg.ConfigSourceDynamicBrokerLoggerConfig}}
}

// ListConfigResources tells which resources have settings: topics, groups, this node and its logger. Version 0
// asks for client metrics alone, of which there are none (KIP-714, KIP-1142).
func (s *Handlers) ListConfigResources(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ListConfigResourcesRequest)
	resp := req.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	if req.Version == 0 {
		return resp
	}
	types := slices.Compact(slices.Sorted(slices.Values(req.ResourceTypes)))
	if len(types) == 0 {
		types = []int8{int8(kmsg.ConfigResourceTypeTopic), int8(kmsg.ConfigResourceTypeBroker),
			int8(kmsg.ConfigResourceTypeBrokerLogger), int8(kmsg.ConfigResourceTypeClientMetrics),
			int8(kmsg.ConfigResourceTypeGroupConfig)}
	}
	add := func(name string, t int8) {
		resp.ConfigResources = append(resp.ConfigResources,
			kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: t})
	}
	for _, t := range types {
		switch kmsg.ConfigResourceType(t) {
		case kmsg.ConfigResourceTypeTopic:
			for name := range s.store.Catalog().ByName {
				add(name, t)
			}
		case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
			for _, id := range s.topology.NodeIDs() {
				add(settings.NodeName(id), t)
			}
		case kmsg.ConfigResourceTypeGroupConfig:
			for _, id := range s.configuredGroups() {
				add(id, t)
			}
		case kmsg.ConfigResourceTypeClientMetrics:
			// none are kept
		default:
			resp.ErrorCode = kerr.UnsupportedVersion.Code
			resp.ConfigResources = nil
			return resp
		}
	}
	return resp
}

// setLogger changes the level of the one logger; it is not stored.
func (s *Handlers) setLogger(ops []kmsg.IncrementalAlterConfigsRequestResourceConfig, validateOnly bool) *api.Refused {
	level := slog.Level(0)
	change := false
	for _, op := range ops {
		if op.Name != rootLogger {
			return api.Refuse(kerr.InvalidConfig, "Logger "+op.Name+" does not exist!")
		}
		switch op.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			var ok bool
			if level, ok = settings.ParseLevel(*op.Value); !ok {
				return api.Refuse(kerr.InvalidConfig, "Cannot set the log level of "+op.Name+" to "+*op.Value)
			}
			change = true
		case kmsg.IncrementalAlterConfigOpDelete:
			return api.Refuse(kerr.InvalidRequest, "Removing the log level of the root logger is not allowed.")
		default:
			return api.Refuse(kerr.InvalidRequest, "Only a set is allowed for the level of a logger.")
		}
	}
	if change && !validateOnly && s.cfg.LogLevel != nil {
		s.cfg.LogLevel.Set(level)
		s.log.Info("log level changed", "level", level.String())
	}
	return nil
}
