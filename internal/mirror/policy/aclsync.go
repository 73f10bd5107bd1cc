package policy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
)

// ReadACLs returns the ACLs to copy. The result is nil only if the source has no authorizer: a source with an
// authorizer and no ACLs still protects its topics.
func ReadACLs(ctx context.Context, src kmsg.Requestor, scope Scope) ([]ACL, error) {
	all, err := listACLs(ctx, src, onSource)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil
	}
	return slices.DeleteFunc(all, func(a ACL) bool { return !scope.covers(a) }), err
}

// SyncACLs creates the ACLs of want that the target lacks, and deletes those of copied that are not in want. want is
// the result of ReadACLs; if it is nil, nothing changes. An ACL that the target had by itself is never deleted.
//
// remember must durably store the list that the next call receives as copied. Wherever a call is interrupted, that
// list has every ACL that was created, and the target allows nothing that both the old and the new ACLs forbid.
func SyncACLs(ctx context.Context, tgt kmsg.Requestor, want, copied []ACL, remember func(copied []ACL) error) error {
	missing, revoked, err := compareACLs(ctx, tgt, want, copied)
	if err != nil {
		return err
	}

	if fresh := without(missing, copied); len(fresh) > 0 {
		copied = slices.Concat(copied, fresh)
		if err := remember(copied); err != nil {
			return err
		}
	}

	// A DENY is created first and deleted last, so that no state in between allows too much.
	var tooWide error
	err = inOrder(missing, auth.Deny, func(part []ACL) error {
		err := createACLs(ctx, tgt, part)
		if errors.Is(err, ErrTooWide) { // it lasts, and must hold up no revocation
			tooWide, err = err, nil
		}
		return err
	})
	if err != nil || len(revoked) == 0 {
		return cmp.Or(err, tooWide)
	}

	if err := inOrder(revoked, auth.Allow, func(part []ACL) error { return deleteACLs(ctx, tgt, part) }); err != nil {
		return err
	}
	return cmp.Or(remember(without(copied, revoked)), tooWide)
}

// ACLsDiffer returns sentences that say what SyncACLs would change.
func ACLsDiffer(ctx context.Context, tgt kmsg.Requestor, want, copied []ACL) ([]string, error) {
	missing, revoked, err := compareACLs(ctx, tgt, want, copied)
	var all []string
	if len(missing) > 0 {
		all = append(all, fmt.Sprintf("ACLs that are not copied yet: %d, such as %v", len(missing), missing[0]))
	}
	if len(revoked) > 0 {
		all = append(all, fmt.Sprintf("ACLs that are not deleted yet: %d, such as %v", len(revoked), revoked[0]))
	}
	return all, err
}

func compareACLs(ctx context.Context, tgt kmsg.Requestor, want, copied []ACL) (missing, revoked []ACL, err error) {
	if want == nil {
		return nil, nil, nil
	}

	have, err := listACLs(ctx, tgt, onTarget)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil, ErrNoAuthorizer
	}
	if err != nil {
		return nil, nil, err
	}
	return without(want, have), without(copied, want), nil
}

// listACLs returns a slice that is nil only beside an error.
func listACLs(ctx context.Context, r kmsg.Requestor, s side) ([]ACL, error) {
	req := kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, Operation: kmsg.ACLOperationAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, PermissionType: kmsg.ACLPermissionTypeAny}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("read the ACLs of %s: %w", s, err)
	}
	if err := s.failure(resp.ErrorCode, resp.ErrorMessage, "Describe on the cluster"); err != nil {
		return nil, fmt.Errorf("read the ACLs: %w", err)
	}

	all := []ACL{}
	for _, res := range resp.Resources {
		for _, a := range res.ACLs {
			all = append(all, ACL{Type: auth.ResourceType(res.ResourceType), Name: res.ResourceName,
				Pattern: auth.PatternType(res.ResourcePatternType), Principal: a.Principal, Host: a.Host,
				Operation: auth.Operation(a.Operation), Permission: auth.Permission(a.PermissionType)})
		}
	}
	return all, nil
}

func createACLs(ctx context.Context, tgt kmsg.Requestor, all []ACL) error {
	var req kmsg.CreateACLsRequest
	for _, a := range all {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(a.Type), ResourceName: a.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern), Principal: a.Principal, Host: a.Host,
			Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission)})
	}

	resp, err := req.RequestWith(ctx, tgt)
	if err == nil && len(resp.Results) != len(all) {
		err = errIncomplete
	}
	if err != nil {
		return fmt.Errorf("create ACLs on the target: %w", err)
	}

	for i, r := range resp.Results {
		if r.ErrorCode == kerr.PolicyViolation.Code && r.ErrorMessage != nil {
			return fmt.Errorf("the target rejects the ACL %v: %s: %w", all[i], *r.ErrorMessage, ErrTooWide)
		}
		if err := onTarget.failure(r.ErrorCode, r.ErrorMessage, "Alter on the cluster"); err != nil {
			return fmt.Errorf("create the ACL %v: %w", all[i], err)
		}
	}
	return nil
}

func deleteACLs(ctx context.Context, tgt kmsg.Requestor, all []ACL) error {
	var req kmsg.DeleteACLsRequest
	for _, a := range all {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(a.Type), ResourceName: &a.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern), Principal: &a.Principal, Host: &a.Host,
			Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission)})
	}

	resp, err := req.RequestWith(ctx, tgt)
	if err == nil && len(resp.Results) != len(all) {
		err = errIncomplete
	}
	if err != nil {
		return fmt.Errorf("delete ACLs on the target: %w", err)
	}

	for i, r := range resp.Results {
		if err := onTarget.failure(r.ErrorCode, r.ErrorMessage, "Alter on the cluster"); err != nil {
			return fmt.Errorf("delete the ACL %v: %w", all[i], err)
		}
	}
	return nil
}
