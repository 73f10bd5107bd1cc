package adminapi

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
)

// DescribeUserScram tells who can log in by which mechanism (KIP-554), never a key. No names mean everybody.
func (s *Handlers) DescribeUserScram(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if len(req.Users) == 0 {
		for _, name := range s.auth.Users() {
			resp.Results = append(resp.Results, s.describeUser(name))
		}
		return resp
	}
	count := map[string]int{}
	for _, u := range req.Users {
		count[u.Name]++
	}
	for _, u := range req.Users {
		switch count[u.Name] {
		case 0:
			continue // told already
		case 1:
			resp.Results = append(resp.Results, s.describeUser(u.Name))
		default:
			resp.Results = append(resp.Results, kmsg.DescribeUserSCRAMCredentialsResponseResult{
				User: u.Name, ErrorCode: kerr.DuplicateResource.Code,
				ErrorMessage: new("Cannot describe SCRAM credentials for the same user twice in a single request.")})
		}
		count[u.Name] = 0
	}
	return resp
}

func (s *Handlers) describeUser(name string) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	out := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name}
	c, ok := s.auth.User(name)
	if !ok {
		out.ErrorCode = kerr.ResourceNotFound.Code
		out.ErrorMessage = new("Attempt to describe a user credential that does not exist: " + api.Clip(name))
		return out
	}
	for _, m := range c.Has() {
		out.CredentialInfos = append(out.CredentialInfos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{
			Mechanism: int8(m), Iterations: int32(c[m].Iterations)})
	}
	return out
}

// AlterUserScram sets and deletes credentials. A user is altered whole or not at all, and once in a request.
func (s *Handlers) AlterUserScram(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.AlterUserSCRAMCredentialsRequest)
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	noQuorum := r.Change(func() *api.Refused { return nil }) // brings a cluster node's users up to date
	var order []string
	changes := map[string][]auth.Change{}
	refusals := map[string]*api.Refused{}
	seen := map[auth.Change]bool{}
	take := func(user string, m auth.Mechanism, no *api.Refused, c *auth.Credential) {
		if _, met := changes[user]; !met {
			order = append(order, user)
			changes[user] = []auth.Change{}
		}
		key := auth.Change{User: user, Mechanism: m}
		if seen[key] {
			no = api.Refuse(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
		}
		seen[key] = true
		if no != nil && (refusals[user] == nil || no.Code == kerr.DuplicateResource.Code) {
			refusals[user] = no
		}
		changes[user] = append(changes[user], auth.Change{User: user, Mechanism: m, Credential: c})
	}
	for _, d := range req.Deletions {
		m := auth.Mechanism(d.Mechanism)
		no := checkScram(d.Name, m)
		if no == nil && !s.auth.HasCredential(d.Name, m) {
			no = api.Refuse(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
		}
		take(d.Name, m, no, nil)
	}
	for _, u := range req.Upsertions {
		m := auth.Mechanism(u.Mechanism)
		no := checkScram(u.Name, m)
		if no == nil {
			no = checkUpsertion(&u)
		}
		var c auth.Credential
		if no == nil {
			c = auth.FromSalted(m, u.Salt, u.SaltedPassword, int(u.Iterations))
		}
		take(u.Name, m, no, &c)
	}
	maps.DeleteFunc(changes, func(user string, _ []auth.Change) bool { return refusals[user] != nil })
	failed := s.storeUsers(r, changes)
	for _, user := range order {
		out := kmsg.AlterUserSCRAMCredentialsResponseResult{User: user}
		if no := cmp.Or(noQuorum, refusals[user]); no != nil {
			out.ErrorCode, out.ErrorMessage = no.Code, new(no.Why)
		} else if err := failed[user]; err != nil {
			s.log.Error("credentials were not stored", "user", api.Clip(user), "err", err)
			out.ErrorCode, out.ErrorMessage = authCode(err)
		} else {
			s.log.Info("credentials changed", "user", api.Clip(user), "by", r.Caller.Who().Name)
		}
		resp.Results = append(resp.Results, out)
	}
	return resp
}

// storeUsers stores the changes of all users in one commit. If that fails, each is tried alone for an error of its own.
func (s *Handlers) storeUsers(r *api.Request, changes map[string][]auth.Change) map[string]error {
	store := func(some []auth.Change) error { return r.ChangeErr(func() error { return s.applyTo(some) }) }
	if len(changes) > 1 && store(slices.Concat(slices.Collect(maps.Values(changes))...)) == nil {
		return nil
	}
	failed := map[string]error{}
	for user, own := range changes {
		failed[user] = store(own)
	}
	return failed
}

// applyTo stores changes of users. To take credentials back has to be possible on a full disk, too.
func (s *Handlers) applyTo(changes []auth.Change) error {
	apply := func() error { return s.auth.Apply(context.Background(), changes) }
	if slices.ContainsFunc(changes, func(c auth.Change) bool { return c.Credential != nil }) {
		if err := s.store.MayGrow(); err != nil {
			return err
		}
		return apply()
	}
	return s.store.Needed(apply)
}

// saltMax bounds the salt of a credential in bytes.
const saltMax = 255

func checkScram(user string, m auth.Mechanism) *api.Refused {
	if err := auth.CheckUser(user); err != nil {
		return api.Refuse(kerr.UnacceptableCredential, err.Error())
	}
	if !m.Known() {
		return api.Refuse(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

func checkUpsertion(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) *api.Refused {
	switch {
	case u.Iterations < auth.IterationsMin:
		return api.Refuse(kerr.UnacceptableCredential, "Too few iterations")
	case u.Iterations > auth.IterationsMax:
		return api.Refuse(kerr.UnacceptableCredential, "Too many iterations")
	case len(u.Salt) == 0, len(u.SaltedPassword) == 0:
		return api.Refuse(kerr.UnacceptableCredential, "Neither salt nor salted password may be empty")
	case len(u.Salt) > saltMax:
		return api.Refuse(kerr.UnacceptableCredential, "The salt is too long")
	}
	return nil
}
