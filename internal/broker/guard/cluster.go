package guard

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
)

// What is asked of the cluster as a whole: one operation of the cluster, and 31 without it.

// the lets a request pass if its sender may do op with the cluster, else fill puts 31 into the answer.
func the[R kmsg.Response](g *Request, op auth.Operation, fill func(R, int16, *string)) kmsg.Response {
	if g.cluster(op) {
		return nil
	}
	resp := g.Msg.ResponseKind().(R)
	fill(resp, noCluster.Code, new(noCluster.Description))
	return resp
}

// DescribeACLs needs Describe on the cluster.
func DescribeACLs(g *Request) kmsg.Response {
	return the(g, auth.Describe, func(r *kmsg.DescribeACLsResponse, code int16, why *string) {
		r.ErrorCode, r.ErrorMessage = code, why
	})
}

// CreateACLs needs Alter on the cluster.
func CreateACLs(g *Request) kmsg.Response {
	return the(g, auth.Alter, func(r *kmsg.CreateACLsResponse, code int16, why *string) {
		for range g.Msg.(*kmsg.CreateACLsRequest).Creations {
			r.Results = append(r.Results, kmsg.CreateACLsResponseResult{ErrorCode: code, ErrorMessage: why})
		}
	})
}

// DeleteACLs needs Alter on the cluster.
func DeleteACLs(g *Request) kmsg.Response {
	return the(g, auth.Alter, func(r *kmsg.DeleteACLsResponse, code int16, why *string) {
		for range g.Msg.(*kmsg.DeleteACLsRequest).Filters {
			r.Results = append(r.Results, kmsg.DeleteACLsResponseResult{ErrorCode: code, ErrorMessage: why})
		}
	})
}

// AlterReplicaLogDirs needs Alter on the cluster.
func AlterReplicaLogDirs(g *Request) kmsg.Response {
	return the(g, auth.Alter, func(r *kmsg.AlterReplicaLogDirsResponse, code int16, _ *string) {
		for _, d := range g.Msg.(*kmsg.AlterReplicaLogDirsRequest).Dirs {
			for _, t := range d.Topics {
				out := kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic}
				for _, p := range t.Partitions {
					out.Partitions = append(out.Partitions,
						kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: p, ErrorCode: code})
				}
				r.Topics = append(r.Topics, out)
			}
		}
	})
}

// DescribeLogDirs needs Describe on the cluster.
func DescribeLogDirs(g *Request) kmsg.Response {
	return the(g, auth.Describe, func(r *kmsg.DescribeLogDirsResponse, code int16, _ *string) { r.ErrorCode = code })
}

// ElectLeaders needs Alter on the cluster.
func ElectLeaders(g *Request) kmsg.Response {
	return the(g, auth.Alter, func(r *kmsg.ElectLeadersResponse, code int16, why *string) {
		r.ErrorCode = code
		for _, t := range g.Msg.(*kmsg.ElectLeadersRequest).Topics {
			out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions,
					kmsg.ElectLeadersResponseTopicPartition{Partition: p, ErrorCode: code, ErrorMessage: why})
			}
			r.Topics = append(r.Topics, out)
		}
	})
}

// AlterPartitionReassignments needs Alter on the cluster.
func AlterPartitionReassignments(g *Request) kmsg.Response {
	return the(g, auth.Alter, func(r *kmsg.AlterPartitionAssignmentsResponse, code int16, why *string) {
		r.ErrorCode, r.ErrorMessage = code, why
	})
}

// ListPartitionReassignments needs Describe on the cluster.
func ListPartitionReassignments(g *Request) kmsg.Response {
	return the(g, auth.Describe, func(r *kmsg.ListPartitionReassignmentsResponse, code int16, why *string) {
		r.ErrorCode, r.ErrorMessage = code, why
	})
}

// DescribeClientQuotas needs DescribeConfigs on the cluster.
func DescribeClientQuotas(g *Request) kmsg.Response {
	return the(g, auth.DescribeConfigs, func(r *kmsg.DescribeClientQuotasResponse, code int16, why *string) {
		r.ErrorCode, r.ErrorMessage = code, why
	})
}

// AlterClientQuotas needs AlterConfigs on the cluster.
func AlterClientQuotas(g *Request) kmsg.Response {
	return the(g, auth.AlterConfigs, func(r *kmsg.AlterClientQuotasResponse, code int16, why *string) {
		for _, e := range g.Msg.(*kmsg.AlterClientQuotasRequest).Entries {
			out := kmsg.AlterClientQuotasResponseEntry{ErrorCode: code, ErrorMessage: why}
			for _, x := range e.Entity {
				out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: x.Type, Name: x.Name})
			}
			r.Entries = append(r.Entries, out)
		}
	})
}

// DescribeUserScram needs Describe on the cluster.
func DescribeUserScram(g *Request) kmsg.Response {
	return the(g, auth.Describe, func(r *kmsg.DescribeUserSCRAMCredentialsResponse, code int16, why *string) {
		r.ErrorCode, r.ErrorMessage = code, why
	})
}

// AlterUserScram needs Alter on the cluster.
func AlterUserScram(g *Request) kmsg.Response {
	return the(g, auth.Alter, func(r *kmsg.AlterUserSCRAMCredentialsResponse, code int16, why *string) {
		told := map[string]bool{}
		add := func(user string) {
			if !told[user] {
				told[user] = true
				r.Results = append(r.Results,
					kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code, ErrorMessage: why})
			}
		}
		req := g.Msg.(*kmsg.AlterUserSCRAMCredentialsRequest)
		for _, d := range req.Deletions {
			add(d.Name)
		}
		for _, u := range req.Upsertions {
			add(u.Name)
		}
	})
}

// DescribeQuorum needs Describe on the cluster.
func DescribeQuorum(g *Request) kmsg.Response {
	return the(g, auth.Describe, func(r *kmsg.DescribeQuorumResponse, code int16, why *string) {
		r.ErrorCode, r.ErrorMessage = code, why
	})
}

// UpdateFeatures needs Alter on the cluster.
func UpdateFeatures(g *Request) kmsg.Response {
	return the(g, auth.Alter, func(r *kmsg.UpdateFeaturesResponse, code int16, why *string) {
		r.ErrorCode, r.ErrorMessage = code, why
	})
}

// ListConfigResources needs DescribeConfigs on the cluster.
func ListConfigResources(g *Request) kmsg.Response {
	return the(g, auth.DescribeConfigs, func(r *kmsg.ListConfigResourcesResponse, code int16, _ *string) {
		r.ErrorCode = code
	})
}

// DescribeCluster lets everybody see the nodes; what may be done is told to those who may describe the cluster.
func DescribeCluster(g *Request) kmsg.Response {
	g.Amend(func(r kmsg.Response) {
		resp := r.(*kmsg.DescribeClusterResponse)
		if resp.ClusterAuthorizedOperations != api.NoOperations {
			resp.ClusterAuthorizedOperations = 0
			if g.quietly(auth.Describe, auth.Cluster, auth.ClusterName) {
				resp.ClusterAuthorizedOperations = g.operations(auth.Cluster, auth.ClusterName)
			}
		}
	})
	return nil
}
