package guard

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/store"
)

// ListOffsets needs Describe on each topic.
func ListOffsets(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.ListOffsetsRequest)
	op := auth.Describe
	if _, ok := fronttag.IDOf(&req.UnknownTags); ok { // a message id is part of a record
		op = auth.Read
	}
	req.Topics = hold(g, req.Topics,
		func(t *kmsg.ListOffsetsRequestTopic) bool { return g.topic(op, t.Topic) },
		func(resp *kmsg.ListOffsetsResponse, t *kmsg.ListOffsetsRequestTopic) {
			out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition,
					Timestamp: -1, Offset: -1, LeaderEpoch: -1, ErrorCode: noTopic.Code})
			}
			resp.Topics = append(resp.Topics, out)
		})
	return nil
}

// Metadata: Describe of each topic; Create of the cluster or the topic where asking for it would make it. Of all
// topics those that may not be seen are left out.
func Metadata(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.MetadataRequest)
	all := req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
	var no []kmsg.MetadataRequestTopic
	if !all {
		req.Topics, no = split(req.Topics, func(t *kmsg.MetadataRequestTopic) bool { return g.maySee(req, t) })
		if req.Version == 0 && len(req.Topics) == 0 {
			req.Version = 1 // an empty list is not all of them
			g.Amend(func(r kmsg.Response) { r.SetVersion(0) })
		}
		if req.Topics == nil {
			req.Topics = []kmsg.MetadataRequestTopic{}
		}
	}
	g.Amend(func(r kmsg.Response) {
		resp := r.(*kmsg.MetadataResponse)
		if all {
			resp.Topics, _ = split(resp.Topics, func(t *kmsg.MetadataResponseTopic) bool {
				return t.Topic == nil || g.quietly(auth.Describe, auth.Topic, *t.Topic)
			})
		}
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.Topic != nil && t.AuthorizedOperations != api.NoOperations {
				t.AuthorizedOperations = g.operations(auth.Topic, *t.Topic)
			}
		}
		if resp.AuthorizedOperations != api.NoOperations {
			resp.AuthorizedOperations = 0
			if g.quietly(auth.Describe, auth.Cluster, auth.ClusterName) {
				resp.AuthorizedOperations = g.operations(auth.Cluster, auth.ClusterName)
			}
		}
		for _, t := range no {
			out := api.TopicError(t.Topic, noTopic.Code)
			out.TopicID = t.TopicID
			resp.Topics = append(resp.Topics, out)
		}
	})
	return nil
}

func (g *Request) maySee(req *kmsg.MetadataRequest, t *kmsg.MetadataRequestTopic) bool {
	if id := store.TopicID(t.TopicID); id != (store.TopicID{}) {
		name, known := g.nameOf(true, "", id)
		return !known || g.topic(auth.Describe, name)
	}
	if t.Topic == nil {
		return true // refused by the handler
	}
	if !g.topic(auth.Describe, *t.Topic) {
		return false
	}
	create := g.s.settings.Current().AutoCreate && (req.Version < 4 || req.AllowAutoTopicCreation)
	if !create || g.s.store.Catalog().ByName[*t.Topic] != nil {
		return true
	}
	may := g.mayCreate(*t.Topic)
	if !may {
		g.s.logAutoRejected(*t.Topic, "Authorization failed.")
	}
	return may
}

func (g *Request) mayCreate(name string) bool {
	return g.quietly(auth.Create, auth.Cluster, auth.ClusterName) || g.topic(auth.Create, name)
}

// CreateTopics: Create of the cluster or of the topic; its settings are told to those who may see them.
func CreateTopics(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.CreateTopicsRequest)
	var no []kmsg.CreateTopicsRequestTopic
	req.Topics, no = split(req.Topics, func(t *kmsg.CreateTopicsRequestTopic) bool { return g.mayCreate(t.Topic) })
	g.Amend(func(r kmsg.Response) {
		resp := r.(*kmsg.CreateTopicsResponse)
		for i := range resp.Topics {
			t := &resp.Topics[i]
			if t.ErrorCode == 0 && !g.quietly(auth.DescribeConfigs, auth.Topic, t.Topic) {
				t.ConfigErrorCode, t.NumPartitions, t.ReplicationFactor, t.Configs = noTopic.Code, -1, -1, nil
			}
		}
		for _, t := range no {
			resp.Topics = append(resp.Topics, kmsg.CreateTopicsResponseTopic{Topic: t.Topic, NumPartitions: -1,
				ReplicationFactor: -1, ErrorCode: noTopic.Code, ErrorMessage: new("Authorization failed."),
				Configs: []kmsg.CreateTopicsResponseTopicConfig{}})
		}
	})
	return nil
}

// DeleteTopics needs Delete on each topic.
func DeleteTopics(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.DeleteTopicsRequest)
	var names []string
	var no []kmsg.DeleteTopicsRequestTopic
	// Whoever may describe a topic may learn that it is missing. The handler never sees such a name: the topic could
	// be created in between.
	missing := map[string]bool{}
	mayDelete := func(name *string) bool {
		if !g.quietly(auth.Delete, auth.Topic, *name) && g.quietly(auth.Describe, auth.Topic, *name) &&
			g.s.store.Catalog().ByName[*name] == nil {
			missing[*name] = true
			return false
		}
		return g.topic(auth.Delete, *name)
	}
	req.TopicNames, names = split(req.TopicNames, mayDelete)
	req.Topics, no = split(req.Topics, func(t *kmsg.DeleteTopicsRequestTopic) bool {
		if t.Topic != nil {
			return mayDelete(t.Topic)
		}
		name, known := g.nameOf(true, "", t.TopicID)
		return !known || g.topic(auth.Delete, name)
	})
	for _, name := range names {
		no = append(no, kmsg.DeleteTopicsRequestTopic{Topic: new(name)})
	}
	g.Amend(func(r kmsg.Response) {
		resp := r.(*kmsg.DeleteTopicsResponse)
		for _, t := range no {
			why := noTopic
			if t.Topic != nil && missing[*t.Topic] {
				why = kerr.UnknownTopicOrPartition
			}
			resp.Topics = append(resp.Topics, kmsg.DeleteTopicsResponseTopic{Topic: t.Topic, TopicID: t.TopicID,
				ErrorCode: why.Code, ErrorMessage: new(why.Description)})
		}
	})
	return nil
}

// CreatePartitions needs Alter on each topic.
func CreatePartitions(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.CreatePartitionsRequest)
	req.Topics = hold(g, req.Topics,
		func(t *kmsg.CreatePartitionsRequestTopic) bool { return g.topic(auth.Alter, t.Topic) },
		func(resp *kmsg.CreatePartitionsResponse, t *kmsg.CreatePartitionsRequestTopic) {
			resp.Topics = append(resp.Topics, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic,
				ErrorCode: noTopic.Code, ErrorMessage: new(noTopic.Description)})
		})
	return nil
}

// DeleteRecords needs Delete on each topic.
func DeleteRecords(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.DeleteRecordsRequest)
	req.Topics = hold(g, req.Topics,
		func(t *kmsg.DeleteRecordsRequestTopic) bool { return g.topic(auth.Delete, t.Topic) },
		func(resp *kmsg.DeleteRecordsResponse, t *kmsg.DeleteRecordsRequestTopic) {
			out := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition,
					LowWatermark: -1, ErrorCode: noTopic.Code})
			}
			resp.Topics = append(resp.Topics, out)
		})
	return nil
}

// OffsetForLeaderEpoch needs Describe on each topic, or ClusterAction on the cluster.
func OffsetForLeaderEpoch(g *Request) kmsg.Response {
	if g.quietly(auth.ClusterAction, auth.Cluster, auth.ClusterName) {
		return nil
	}
	req := g.Msg.(*kmsg.OffsetForLeaderEpochRequest)
	req.Topics = hold(g, req.Topics,
		func(t *kmsg.OffsetForLeaderEpochRequestTopic) bool { return g.topic(auth.Describe, t.Topic) },
		func(resp *kmsg.OffsetForLeaderEpochResponse, t *kmsg.OffsetForLeaderEpochRequestTopic) {
			out := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.OffsetForLeaderEpochResponseTopicPartition{
					Partition: p.Partition, LeaderEpoch: -1, EndOffset: -1, ErrorCode: noTopic.Code})
			}
			resp.Topics = append(resp.Topics, out)
		})
	return nil
}

// DescribeProducers needs Read on each topic.
func DescribeProducers(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.DescribeProducersRequest)
	req.Topics = hold(g, req.Topics,
		func(t *kmsg.DescribeProducersRequestTopic) bool { return g.topic(auth.Read, t.Topic) },
		func(resp *kmsg.DescribeProducersResponse, t *kmsg.DescribeProducersRequestTopic) {
			out := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.DescribeProducersResponseTopicPartition{Partition: p,
					ErrorCode: noTopic.Code, ErrorMessage: new(noTopic.Description)})
			}
			resp.Topics = append(resp.Topics, out)
		})
	return nil
}

// DescribeTopicPartitions: Describe of each topic; of all topics those that may not be seen are left out.
func DescribeTopicPartitions(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.DescribeTopicPartitionsRequest)
	var no []kmsg.DescribeTopicPartitionsRequestTopic
	if len(req.Topics) == 0 {
		for name := range g.s.store.Catalog().ByName {
			if g.quietly(auth.Describe, auth.Topic, name) {
				req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
			}
		}
		resumeAmongTopics(req)
	} else {
		req.Topics, no = split(req.Topics, func(t *kmsg.DescribeTopicPartitionsRequestTopic) bool {
			return g.topic(auth.Describe, t.Topic)
		})
	}
	refuse := func(resp *kmsg.DescribeTopicPartitionsResponse) {
		for _, t := range no {
			resp.Topics = append(resp.Topics, kmsg.DescribeTopicPartitionsResponseTopic{Topic: new(t.Topic),
				ErrorCode: noTopic.Code, AuthorizedOperations: api.NoOperations})
		}
	}
	if len(req.Topics) == 0 { // none left would stand for all of them
		resp := req.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
		refuse(resp)
		return resp
	}
	g.Amend(func(r kmsg.Response) {
		resp := r.(*kmsg.DescribeTopicPartitionsResponse)
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.Topic != nil && t.AuthorizedOperations != api.NoOperations {
				t.AuthorizedOperations = g.operations(auth.Topic, *t.Topic)
			}
		}
		refuse(resp)
	})
	return nil
}

// resumeAmongTopics drops the topics before the cursor and puts it on the first that is left: the topic it names may be
// deleted or hidden, which a request for all topics bears and one that names them does not.
func resumeAmongTopics(req *kmsg.DescribeTopicPartitionsRequest) {
	type topic = kmsg.DescribeTopicPartitionsRequestTopic
	c := req.Cursor
	if c == nil || c.Partition < 0 { // the latter is refused by the handler
		return
	}
	req.Topics = slices.DeleteFunc(req.Topics, func(t topic) bool { return t.Topic < c.Topic })
	if len(req.Topics) == 0 {
		return
	}
	first := slices.MinFunc(req.Topics, func(a, b topic) int { return strings.Compare(a.Topic, b.Topic) })
	if first.Topic != c.Topic {
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: first.Topic}
	}
}

// config asks for the settings of a resource.
func (g *Request) config(op auth.Operation, kind kmsg.ConfigResourceType, name string) bool {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return g.topic(op, name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return g.group(op, name)
	}
	return g.cluster(op)
}

// noConfig is the code where config says no.
func noConfig(kind kmsg.ConfigResourceType) *kerr.Error {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return noTopic
	case kmsg.ConfigResourceTypeGroupConfig:
		return noGroup
	}
	return noCluster
}

// DescribeConfigs needs that operation on each topic or group, and on the cluster for other resources.
func DescribeConfigs(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.DescribeConfigsRequest)
	req.Resources = hold(g, req.Resources, func(r *kmsg.DescribeConfigsRequestResource) bool {
		return g.config(auth.DescribeConfigs, r.ResourceType, r.ResourceName)
	}, func(resp *kmsg.DescribeConfigsResponse, r *kmsg.DescribeConfigsRequestResource) {
		code := noConfig(r.ResourceType)
		resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType,
			ResourceName: r.ResourceName, ErrorCode: code.Code, ErrorMessage: new(code.Description)})
	})
	return nil
}

// AlterConfigs needs that operation on each topic or group, and on the cluster for other resources.
func AlterConfigs(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.AlterConfigsRequest)
	req.Resources = hold(g, req.Resources, func(r *kmsg.AlterConfigsRequestResource) bool {
		return g.config(auth.AlterConfigs, r.ResourceType, r.ResourceName)
	}, func(resp *kmsg.AlterConfigsResponse, r *kmsg.AlterConfigsRequestResource) {
		code := noConfig(r.ResourceType)
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{ResourceType: r.ResourceType,
			ResourceName: r.ResourceName, ErrorCode: code.Code, ErrorMessage: new(code.Description)})
	})
	return nil
}

// IncrementalAlterConfigs needs the same rights as AlterConfigs.
func IncrementalAlterConfigs(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.IncrementalAlterConfigsRequest)
	req.Resources = hold(g, req.Resources, func(r *kmsg.IncrementalAlterConfigsRequestResource) bool {
		return g.config(auth.AlterConfigs, r.ResourceType, r.ResourceName)
	}, func(resp *kmsg.IncrementalAlterConfigsResponse, r *kmsg.IncrementalAlterConfigsRequestResource) {
		code := noConfig(r.ResourceType)
		resp.Resources = append(resp.Resources,
			kmsg.IncrementalAlterConfigsResponseResource{ResourceType: r.ResourceType,
				ResourceName: r.ResourceName, ErrorCode: code.Code, ErrorMessage: new(code.Description)})
	})
	return nil
}
