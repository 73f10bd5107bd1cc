package changes

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
)

func aclDetails(pattern kmsg.ACLResourcePatternType, principal, host string, op kmsg.ACLOperation,
	permission kmsg.ACLPermissionType) audit.Details {
	return audit.Details{"pattern": auth.PatternType(pattern).String(), "principal": principal, "host": host,
		"operation": auth.Operation(op).String(), "permission": auth.Permission(permission).String()}
}

func createACLs(c *change, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for i, r := range resp.Results {
		c.note(i, r.ErrorCode)
	}

	for i, a := range req.Creations {
		c.record(auth.ResourceType(a.ResourceType).String(), a.ResourceName, c.take(i),
			aclDetails(a.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType))
	}
}

// deleteACLs records each ACL that was deleted, and each filter that is not known to have deleted one.
func deleteACLs(c *change, req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse) {
	for i, r := range resp.Results {
		c.note(i, r.ErrorCode)
		for _, a := range r.MatchingACLs {
			c.record(auth.ResourceType(a.ResourceType).String(), a.ResourceName, a.ErrorCode,
				aclDetails(a.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType))
		}
	}

	for i, f := range req.Filters {
		if i >= len(resp.Results) || len(resp.Results[i].MatchingACLs) == 0 {
			d := aclDetails(f.ResourcePatternType, api.OrEmpty(f.Principal), api.OrEmpty(f.Host), f.Operation, f.PermissionType)
			c.record(auth.ResourceType(f.ResourceType).String(), api.OrEmpty(f.ResourceName), c.take(i),
				audit.Details{"filter": d})
		}
	}
}

var scramMechanisms = map[int8]string{1: auth.ScramSHA256, 2: auth.ScramSHA512}

func alterUsers(c *change, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse) {
	for _, r := range resp.Results {
		c.note(r.User, r.ErrorCode)
	}

	for _, u := range req.Deletions {
		c.record("USER", u.Name, c.take(u.Name), audit.Details{"operation": "delete",
			"mechanism": scramMechanisms[u.Mechanism]})
	}
	for _, u := range req.Upsertions {
		c.record("USER", u.Name, c.take(u.Name), audit.Details{"operation": "set",
			"mechanism": scramMechanisms[u.Mechanism]})
	}
}

func alterQuotas(c *change, req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	for _, e := range resp.Entries {
		var parts []quota.Part
		for _, p := range e.Entity {
			parts = append(parts, quota.Part{Type: p.Type, Name: p.Name})
		}
		c.note(entityOf(parts), e.ErrorCode)
	}

	for _, e := range req.Entries {
		var parts []quota.Part
		for _, p := range e.Entity {
			parts = append(parts, quota.Part{Type: p.Type, Name: p.Name})
		}
		entity := entityOf(parts)
		code, d := c.take(entity), audit.Details{}
		for _, op := range e.Ops {
			if op.Remove {
				addSetting(d, "delete", op.Key, nil, code)
			} else {
				addSetting(d, "set", op.Key, new(strconv.FormatFloat(op.Value, 'f', -1, 64)), code)
			}
		}
		c.record("QUOTA", entity.String(), code, d)
	}
}

// entityOf returns the zero entity for all malformed ones.
func entityOf(parts []quota.Part) quota.Entity {
	if entity, err := quota.ParseEntity(parts); err == nil {
		return entity
	}
	return quota.Entity{}
}
