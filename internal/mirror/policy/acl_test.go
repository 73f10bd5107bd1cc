package policy

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/sekalitest"
)

var (
	authorizer = sekalitest.Set("authorizer.class.name", "acl")
	scope      = Scope{Topic: func(s string) bool { return s == "t" }, Group: func(s string) bool { return s != "local" }}
)

func rule(p auth.Permission, kind auth.ResourceType, name, user string) ACL {
	a := ACL{kind, name, auth.Literal, "User:" + user, "*", auth.AllOperations, p}
	if strings.HasSuffix(name, "-") {
		a.Pattern = auth.Prefixed
	}
	return a
}

func startWith(t *testing.T, acls ...ACL) *kgo.Client {
	cl := start(t, authorizer, sekalitest.Set("super.users", "User:ANONYMOUS"))
	must(t, createACLs(t.Context(), cl, acls))
	return cl
}

func wantACLs(t *testing.T, got, want []ACL) {
	t.Helper()
	if extra, missing := without(got, want), without(want, got); len(extra)+len(missing) > 0 {
		t.Fatalf("M13: ACLs too many: %v; missing: %v", extra, missing)
	}
}

func TestWhichACLsAreCopied(t *testing.T) {
	want := []ACL{
		rule(auth.Allow, auth.Topic, "t", "a"), rule(auth.Allow, auth.Topic, "*", "b"),
		rule(auth.Deny, auth.Topic, "t", "b"), rule(auth.Deny, auth.Topic, "__consumer_offsets", "b"),
		rule(auth.Allow, auth.Topic, "pay-", "a"), rule(auth.Allow, auth.Group, "g", "a"),
		rule(auth.Allow, auth.TransactionalID, "x", "a"),
	}
	src := startWith(t, append(slices.Clone(want), rule(auth.Allow, auth.Topic, "other", "a"),
		rule(auth.Allow, auth.Group, "local", "a"), rule(auth.Allow, auth.Cluster, auth.ClusterName, "a"))...)
	got, err := ReadACLs(t.Context(), src, scope)
	must(t, err)
	wantACLs(t, got, want)
}

// mortal is a target and a journal whose caller dies right after a number of steps.
type mortal struct {
	target kmsg.Requestor
	steps  int
	copied []ACL
}

var errDied = errors.New("died")

func (m *mortal) step() error {
	if m.steps--; m.steps == 0 {
		return errDied
	}
	return nil
}

func (m *mortal) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := m.target.Request(ctx, req)
	return resp, errors.Join(err, m.step())
}

func (m *mortal) remember(copied []ACL) error {
	m.copied = copied
	return m.step()
}

func TestACLsThroughEveryInterruption(t *testing.T) {
	own := rule(auth.Allow, auth.Topic, "t", "own")
	before := []ACL{rule(auth.Allow, auth.Topic, "*", "a"), rule(auth.Deny, auth.Topic, "t", "a"), own}
	after := []ACL{rule(auth.Allow, auth.Topic, "*", "b"), rule(auth.Deny, auth.Topic, "t", "b")}
	tgt := startWith(t, own)
	m := &mortal{target: tgt}
	sync := func(want []ACL, steps int) ([]ACL, error) {
		m.steps = steps
		err := SyncACLs(t.Context(), m, want, m.copied, m.remember)
		have, listErr := listACLs(t.Context(), tgt, onTarget)
		must(t, listErr)
		diff, diffErr := ACLsDiffer(t.Context(), tgt, want, m.copied)
		if diffErr != nil || err == nil && len(diff) > 0 || steps == 1 && len(diff) != 2 {
			t.Errorf("differences after %d steps: %q, %v", steps, diff, diffErr)
		}
		return have, err
	}
	for steps := 1; ; steps++ {
		have, err := sync(before, -1)
		must(t, err)
		wantACLs(t, have, before)
		have, err = sync(after, steps)
		for _, pair := range [][]ACL{before, after} {
			if slices.Contains(have, pair[0]) && !slices.Contains(have, pair[1]) {
				t.Fatalf("M13: after %d steps the target has %v without its DENY", steps, pair[0])
			}
		}
		if !errors.Is(err, errDied) {
			must(t, err)
			wantACLs(t, have, append(after, own))
			return
		}
	}
}

func TestTargetWithoutAuthorizer(t *testing.T) {
	open := start(t)
	for src, want := range map[*kgo.Client]error{open: nil, startWith(t): ErrNoAuthorizer} {
		acls, err := ReadACLs(t.Context(), src, scope)
		must(t, err)
		if err := SyncACLs(t.Context(), open, acls, nil, new(mortal).remember); !errors.Is(err, want) {
			t.Errorf("M13: got %v, want %v", err, want)
		}
	}
}

func TestMissingRightsAreNamed(t *testing.T) {
	src := start(t, authorizer, sekalitest.Topic("t", 1))
	_, failed := ReadSettings(t.Context(), src, []string{"t"})
	_, err := ReadACLs(t.Context(), src, scope)
	for right, err := range map[string]error{"DescribeConfigs on topic t": failed["t"], "Describe on the cluster": err} {
		if !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), "the source: "+right) {
			t.Errorf("want %s named: %v", right, err)
		}
	}
}
