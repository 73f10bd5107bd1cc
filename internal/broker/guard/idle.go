package guard

import (
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
)

// WarnIdleACLs logs the ACLs that can match no request.
func (s *Guard) WarnIdleACLs(acls []auth.Binding) {
	for _, b := range acls {
		if err := b.CheckEffect(); err != nil {
			s.complaints.Warn("an ACL has no effect", "err", err, "host", api.Clip(b.Host), "principal", api.Clip(b.Principal),
				"name", api.Clip(b.Name), "permission", b.Permission.String(), "help", "see: sekali acl list")
		}
	}
}
