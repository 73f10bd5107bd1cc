package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"sekali/internal/access/auth"
)

// exceptions returns the test for the ACLs that --except keeps. It keeps every DENY, because somebody may have added
// one by hand, and its deletion would grant a right.
func (c *aclDeleteCmd) exceptions() (func(auth.Binding) bool, error) {
	if c.Except == nil {
		return func(auth.Binding) bool { return false }, nil
	}
	if c.Principals == nil {
		return nil, errors.New("--except needs a --principal")
	}

	var entries []aclEntry
	decoder := json.NewDecoder(strings.NewReader(*c.Except))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&entries); err != nil {
		return nil, fmt.Errorf(`--except takes a list such as [{"producer": true, "topic": "payments"}]: %w`, err)
	}

	var kept []auth.Binding
	for _, entry := range entries {
		bindings, err := entry.bindings(c.Principals)
		if err != nil {
			return nil, fmt.Errorf("--except: %w", err)
		}
		kept = append(kept, bindings...)
	}
	return func(b auth.Binding) bool { return b.Permission == auth.Deny || slices.Contains(kept, b) }, nil
}

// aclEntry has the flags of one sekali acl add.
type aclEntry struct {
	Topic, Group, Operation, Host               string
	Txn                                         string `json:"transactional-id"`
	Producer, Consumer, Cluster, Prefixed, Deny bool
}

// bindings returns the ACLs that the command would add.
func (e *aclEntry) bindings(principals []string) ([]auth.Binding, error) {
	add := aclAddCmd{Principals: principals, Hosts: kong.SplitEscaped(cmp.Or(e.Host, auth.Wildcard), ',')}
	add.Operations = kong.SplitEscaped(e.Operation, ',')
	add.Producer, add.Consumer, add.Deny = e.Producer, e.Consumer, e.Deny
	add.Topics, add.Cluster, add.Prefixed = kong.SplitEscaped(e.Topic, ','), e.Cluster, e.Prefixed

	if e.Group != "" {
		add.Groups = []string{e.Group}
	}
	if e.Txn != "" {
		add.Txns = []string{e.Txn}
	}
	return add.bindings()
}
