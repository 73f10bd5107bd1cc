package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/access/quota"
	"sekali/internal/base/units"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// quotaCmd groups what is done with client quotas.
type quotaCmd struct {
	List   quotaListCmd   `cmd:"" aliases:"ls" help:"List quotas."`
	Set    quotaSetCmd    `cmd:"" help:"Set quotas of a user, a client id, both, or an address."`
	Delete quotaDeleteCmd `cmd:"" aliases:"rm" help:"Delete quotas."`
}

// quotaEntity says whose quotas are meant.
type quotaEntity struct {
	User          *string `name:"user" xor:"user" placeholder:"NAME" help:"${quota_user}"`
	DefaultUser   bool    `name:"default-user" xor:"user" help:"Each user without a quota of their own."`
	Client        *string `name:"client-id" xor:"client" placeholder:"ID" help:"A client id."`
	DefaultClient bool    `name:"default-client-id" xor:"client" help:"Each client id without a quota of its own."`
	IP            *string `name:"ip" xor:"ip" placeholder:"ADDRESS" help:"An address."`
	DefaultIP     bool    `name:"default-ip" xor:"ip" help:"Each address without a quota of its own."`
}

func (f *quotaEntity) parts() (parts []quota.Part) {
	add := func(entityType string, name *string, byDefault bool) {
		if name != nil || byDefault {
			parts = append(parts, quota.Part{Type: entityType, Name: name})
		}
	}

	user := f.User
	if user != nil { // ACLs name a user so, and a quota for that name would apply to nobody
		user = new(strings.TrimPrefix(*user, "User:"))
	}
	add(quota.TypeUser, user, f.DefaultUser)
	add(quota.TypeClient, f.Client, f.DefaultClient)

	ip := f.IP
	if canonical, literal := quota.Address(orNothing(ip)); literal {
		ip = &canonical
	}
	add(quota.TypeIP, ip, f.DefaultIP)
	return parts
}

func (f *quotaEntity) entity() (quota.Entity, error) {
	if len(f.parts()) == 0 {
		return quota.Entity{}, errors.New("say whose quota: give --user, --client-id, --ip, or one of their defaults " +
			"such as --default-user")
	}
	if f.Client != nil && *f.Client == "" {
		return quota.Entity{}, errors.New("the client-id is empty, and cannot have a quota of its own; " +
			"--default-client-id covers clients without an id")
	}
	return quota.ParseEntity(f.parts())
}

// printedQuota is a line of quota list. In Entity a type without a name is its default.
type printedQuota struct {
	Entity map[string]*string `json:"entity"`
	Name   string             `json:"name"`
	Value  float64            `json:"value"`
}

func (q printedQuota) row() (row []string) {
	for _, entityType := range []string{quota.TypeUser, quota.TypeClient, quota.TypeIP} {
		switch name, given := q.Entity[entityType]; {
		case !given:
			row = append(row, "-")
		case name == nil:
			row = append(row, "<default>")
		case *name == "-" || *name == "<default>" || strings.HasPrefix(*name, `"`):
			row = append(row, strconv.Quote(*name))
		default:
			row = append(row, *name)
		}
	}

	value := formatQuota(q.Value)
	if isByteRate(q.Name) && q.Value >= 1024 {
		value += " (" + humanize.IBytes(uint64(q.Value)) + "/s)"
	}
	return append(row, q.Name, value)
}

// formatQuota uses an exponent only for extreme values, and never for a byte rate.
func formatQuota(value float64) string {
	if value < 1e-6 || value >= 1e21 {
		return strconv.FormatFloat(value, 'g', -1, 64)
	}
	return strconv.FormatFloat(value, 'f', -1, 64)
}

func isByteRate(name string) bool {
	return name == quota.Produce.String() || name == quota.Fetch.String()
}

// findQuotas returns the quotas of the entities that have these parts and, with strict, no others. An address
// matches in every spelling, since other tools store it as it was typed.
func findQuotas(ctx context.Context, cl *kgo.Client, parts []quota.Part, strict bool) ([]printedQuota, error) {
	req := &kmsg.DescribeClientQuotasRequest{Strict: strict}
	address := ""
	for _, p := range parts {
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: p.Type, Match: p.Name}
		if p.Name == nil {
			c.MatchType = kmsg.QuotasMatchTypeDefault
		} else if ip, literal := quota.Address(*p.Name); literal && p.Type == quota.TypeIP {
			address = ip
			c.MatchType, c.Match = kmsg.QuotasMatchTypeAny, nil
		}
		req.Components = append(req.Components, c)
	}

	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = explain(kerr.ErrorForCode(resp.ErrorCode), textOf(resp.ErrorMessage))
	}
	if err != nil {
		return nil, fmt.Errorf("list quotas: %w", err)
	}

	all := []printedQuota{}
	for _, e := range resp.Entries {
		entity := map[string]*string{}
		for _, p := range e.Entity {
			entity[p.Type] = p.Name
		}
		if ip, _ := quota.Address(orNothing(entity[quota.TypeIP])); address != "" && ip != address {
			continue
		}
		for _, v := range e.Values {
			all = append(all, printedQuota{entity, v.Key, v.Value})
		}
	}

	slices.SortFunc(all, func(a, b printedQuota) int { return slices.Compare(a.row(), b.row()) })
	return all, nil
}

func alterQuotas(ctx context.Context, cl *kgo.Client, e quota.Entity,
	ops []kmsg.AlterClientQuotasRequestEntryOp) error {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: ops}
	for _, p := range e.Parts() {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: p.Type, Name: p.Name})
	}

	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil && len(resp.Entries) > 0 {
		err = explain(kerr.ErrorForCode(resp.Entries[0].ErrorCode), textOf(resp.Entries[0].ErrorMessage))
	}
	if err != nil {
		return fmt.Errorf("change the quotas of %s: %w", e, err)
	}
	return nil
}

type quotaListCmd struct {
	clientFlags
	quotaEntity
	JSON bool `name:"json" help:"JSON instead of a table."`
}

// Run prints the quotas of all entities that have the parts named.
func (c *quotaListCmd) Run(io streams) error {
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		all, err := findQuotas(ctx, cl, c.parts(), false)
		if err != nil {
			return err
		}
		if c.JSON {
			return printJSON(io.out, all)
		}

		var rows [][]string
		for _, q := range all {
			rows = append(rows, q.row())
		}
		return printTable(io.out, []string{"USER", "CLIENT-ID", "IP", "QUOTA", "VALUE"}, rows)
	})
}

type quotaSetCmd struct {
	clientFlags
	changeReport
	quotaEntity
	Quotas []string `arg:"" name:"name=value" sep:"none" help:"Such as producer_byte_rate=10MiB."`
}

// Help implements kong.HelpProvider.
func (c *quotaSetCmd) Help() string {
	return `Each quota holds on every node by itself. For users and client ids:

    producer_byte_rate        bytes written a second, such as 10MiB
    consumer_byte_rate        bytes read a second
    request_percentage        time spent on requests, in percent of one thread
    controller_mutation_rate  partitions created or deleted a second

For addresses:

    connection_creation_rate  new connections a second`
}

// parseQuota reads a value, which may have its unit: 10MiB/s, 50%.
func parseQuota(name, text string) (float64, error) {
	text = strings.TrimSuffix(strings.TrimSpace(text), "/s")
	if name == quota.Request.String() {
		text = strings.TrimSpace(strings.TrimSuffix(text, "%"))
	}

	n, err := strconv.ParseFloat(text, 64)
	if err != nil && isByteRate(name) {
		size, err := units.Bytes(text)
		return float64(size), err
	} else if err != nil {
		return 0, errors.New("expected a number such as 50 or 0.5")
	}
	return n, nil
}

// Run sets all quotas or none.
func (c *quotaSetCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	e, err := c.entity()
	if err != nil {
		return err
	}
	given, err := pairs(c.Quotas)
	if err != nil {
		return err
	}

	var ops []kmsg.AlterClientQuotasRequestEntryOp
	for _, name := range slices.Sorted(maps.Keys(given)) {
		// The name is checked with a value that every quota accepts, so that a wrong name is not reported as a wrong value.
		if err := new(quota.Values).Set(e, name, 1); err != nil {
			return err
		}
		value, err := parseQuota(name, given[name])
		if err != nil {
			return fmt.Errorf("%s=%s: %w", name, cell(given[name]), err)
		}
		ops = append(ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Value: value})
	}

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		if err := alterQuotas(ctx, cl, e, ops); err != nil {
			return err
		}
		for _, op := range ops {
			c.report(io, op.Key, "set", "set %s=%s for %s\n", op.Key, formatQuota(op.Value), e)
		}
		return nil
	})
}

type quotaDeleteCmd struct {
	clientFlags
	changeReport
	quotaEntity
	Names []string `arg:"" optional:"" name:"name" help:"${quota_names}"`
}

// Run deletes all quotas of an entity or none. One that is not set is an error, since the entity may be misspelled.
func (c *quotaDeleteCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)
	e, err := c.entity()
	if err != nil {
		return err
	}

	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		found, err := findQuotas(ctx, cl, e.Parts(), true)
		if err != nil {
			return err
		}

		// One address may be stored in several spellings, and each is an entity of its own.
		ops := map[quota.Entity][]kmsg.AlterClientQuotasRequestEntryOp{}
		for _, q := range found {
			if len(c.Names) == 0 || slices.Contains(c.Names, q.Name) {
				stored := e
				stored.IP.Text = orNothing(q.Entity[quota.TypeIP])
				ops[stored] = append(ops[stored], kmsg.AlterClientQuotasRequestEntryOp{Key: q.Name, Remove: true})
			}
		}
		for _, name := range c.Names {
			if !slices.ContainsFunc(found, func(q printedQuota) bool { return q.Name == name }) {
				return fmt.Errorf("%s has no quota %s; see: sekali quota list", e, cell(name))
			}
		}
		if len(ops) == 0 {
			return fmt.Errorf("%s has no quotas; see: sekali quota list", e)
		}

		bySpelling := func(a, b quota.Entity) int { return strings.Compare(a.IP.Text, b.IP.Text) }
		for _, stored := range slices.SortedFunc(maps.Keys(ops), bySpelling) {
			if err := alterQuotas(ctx, cl, stored, ops[stored]); err != nil {
				return err
			}
			for _, op := range ops[stored] {
				c.report(io, op.Key, "deleted", "deleted %s for %s\n", op.Key, stored)
			}
		}
		return nil
	})
}
