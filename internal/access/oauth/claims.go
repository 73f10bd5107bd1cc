package oauth

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"
)

// claims are those of a token whose signature may not be verified yet.
type claims struct {
	jwt.Claims
	byName map[string]any
}

func parseClaims(payload []byte) (c claims, _ error) {
	if json.Unmarshal(payload, &c.byName) != nil {
		return c, errForm
	}
	if json.Unmarshal(payload, &c.Claims) == nil {
		return c, nil
	}

	// The decoder's error does not name the claim, and may quote its value.
	for _, name := range []string{"iss", "sub", "aud", "exp", "nbf", "iat", "jti"} {
		alone, _ := json.Marshal(map[string]any{name: c.byName[name]}) // it was JSON before
		if c.byName[name] != nil && json.Unmarshal(alone, new(jwt.Claims)) != nil {
			return c, fmt.Errorf("%w: %s", errClaimType, name)
		}
	}
	return c, errForm
}

// grant does not use jwt.Claims.Validate, which accepts a token without exp and rejects an iat in the future. typ is
// from the token's header.
func (c *Config) grant(token claims, typ string) (Grant, error) {
	subject, _ := token.byName[c.SubjectClaim].(string)
	switch {
	case len(c.Audiences) > 0 && !slices.ContainsFunc(c.Audiences, token.Audience.Contains):
		return Grant{}, errAudience
	case token.Expiry == nil || token.IssuedAt == nil:
		return Grant{}, errTimes
	case token.NotBefore.Time().After(time.UnixMilli(c.Clock.Wall()).Add(c.Skew)):
		return Grant{}, errEarly
	case strings.TrimSpace(subject) == "" || len(subject) > subjectBytesMax:
		return Grant{}, errSubject
	case c.Type != "" && mediaType(typ) != mediaType(c.Type):
		return Grant{}, errType
	case c.hasOtherPurpose(token, typ):
		return Grant{}, errPurpose
	}

	for _, r := range c.Required {
		if !r.metBy(token.byName[r.claim], r.claim == c.ScopeClaim) {
			return Grant{}, fmt.Errorf("%w: %s", errRequired, r.claim)
		}
	}
	return c.unexpired(Grant{Subject: subject, Name: c.Prefix + subject, Expiry: token.Expiry.Time()})
}

// The marks by which a token says that its bearer is not to be let in.
var (
	otherTypes  = []string{"logout+jwt", "secevent+jwt", "id_token+jwt", "id+jwt"} // of the typ header
	otherClaims = []Requirement{
		// OpenID Connect's ID tokens, and Cognito's
		{claim: "at_hash"}, {claim: "c_hash"}, {claim: "token_use", value: "id"},

		// Logout tokens, and other security events (RFC 8417)
		{claim: "events"},

		// Tokens that are bound to a key (RFC 7800), as with DPoP. The node cannot tell who holds that key.
		{claim: "cnf"},

		// Keycloak
		{claim: "typ", value: "ID"}, {claim: "typ", value: "Logout"},
		{claim: "typ", value: "Refresh"}, {claim: "typ", value: "Offline"},
	}
)

// hasOtherPurpose reports whether a token is marked as anything but a bearer's access token. An operator who requires
// one of its marks has chosen to accept such tokens.
func (c *Config) hasOtherPurpose(token claims, typ string) bool {
	marked := slices.Contains(otherTypes, mediaType(typ))
	chosen := marked && c.Type != ""
	for _, mark := range otherClaims {
		if mark.metBy(token.byName[mark.claim], false) {
			marked = true
			chosen = chosen || slices.Contains(c.Required, mark)
		}
	}
	return marked && !chosen
}

// unexpired allows no skew, as in Kafka: a session ends at exp.
func (c *Config) unexpired(g Grant) (Grant, error) {
	if g.Left(c.Clock) <= 0 {
		return Grant{}, errExpired
	}
	return g, nil
}

// mediaType folds the spellings of a typ header (RFC 7515, 4.1.9).
func mediaType(typ string) string { return strings.TrimPrefix(strings.ToLower(typ), "application/") }

// Requirement is a condition on one claim.
type Requirement struct {
	claim  string
	value  string // empty: any
	absent bool
}

// ParseRequirements reads conditions of the forms CLAIM, CLAIM=VALUE and !CLAIM.
func ParseRequirements(list []string) (all []Requirement, _ error) {
	for _, text := range list {
		text, absent := strings.CutPrefix(text, "!")
		claim, value, compares := strings.Cut(text, "=")
		r := Requirement{strings.TrimSpace(claim), strings.TrimSpace(value), absent}
		badComparison := compares && (absent || r.value == "")
		if r.claim == "" || strings.ContainsAny(r.claim, "! ;\"") || badComparison {
			return nil, errors.New("give a list of CLAIM, CLAIM=VALUE and !CLAIM, with commas between them")
		}
		all = append(all, r)
	}
	return all, nil
}

// metBy also finds the value in a list, and among the words of a scope.
func (r Requirement) metBy(claim any, isScope bool) bool {
	if r.value == "" {
		return (claim == nil) == r.absent
	}

	switch v := claim.(type) {
	case string:
		return v == r.value || (isScope && slices.Contains(strings.Fields(v), r.value))
	case []any:
		return slices.ContainsFunc(v, func(item any) bool { return r.metBy(item, false) })
	case bool:
		return strconv.FormatBool(v) == r.value
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64) == r.value
	}
	return false
}
