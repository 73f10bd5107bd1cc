package sekalitest_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali"
	"sekali/sekalitest"
)

const anonymous = "User:ANONYMOUS"

func (b *bank) allow(acls *kadm.ACLBuilder) {
	b.t.Helper()
	created, err := b.admin.CreateACLs(b.ctx, acls.Allow(anonymous).ResourcePatternType(kadm.ACLPatternLiteral))
	b.must(err)
	for _, one := range created {
		b.must(one.Err)
	}
}

// allowOnState replaces the rights on the state's topic.
func (b *bank) allowOnState(operations ...kadm.ACLOperation) {
	b.t.Helper()
	deleted, err := b.admin.DeleteACLs(b.ctx, kadm.NewACLs().Topics("state").Allow(anonymous).AllowHosts().
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAny))
	b.must(err)
	for _, one := range deleted {
		b.must(one.Err)
	}
	b.allow(kadm.NewACLs().Topics("state").Operations(operations...))
}

// The rights in the manual suffice, and without any one of them the worker ends and commits nothing.
func TestStateWithACLs(t *testing.T) {
	const read, write, describe = kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs
	b := openBank(t, sekalitest.Set("authorizer.class.name", "acl"),
		sekalitest.Set("allow.everyone.if.no.acl.found", "true"))
	db, die, err := connectMortal(b.ctx, b.Broker, nil)
	b.must(err)
	t.Cleanup(func() { b.must(die()) })
	b.db, b.view = db, db.View("state", sekali.ViewOptions{})

	// With an ACL, a resource allows nothing else. So the cluster gives no right to create topics.
	b.allow(kadm.NewACLs().Clusters().Operations(kadm.OpAlter))
	b.allow(kadm.NewACLs().Groups("g").Operations(read))
	denied := func(operations ...kadm.ACLOperation) {
		t.Helper()
		b.allowOnState(operations...)
		b.pay(1, 0)
		b.fails(db.Process(b.ctx, "g", "in", withState, book), sekali.ErrDenied, `"state"`)
	}

	denied(read, write, describe)
	b.allowOnState(read, write, describe, kadm.OpCreate)
	b.catchUp()

	denied(read, write)
	denied(read, describe)
	denied(write, describe)
	_, err = db.View("state", sekali.ViewOptions{}).Get(b.ctx, "ana")
	b.fails(err, sekali.ErrDenied, `"state"`)

	b.allowOnState(read, write, describe)
	b.catchUp()

	b.allowOnState(read)
	b.view = db.View("state", sekali.ViewOptions{})
	b.balanced()
}
