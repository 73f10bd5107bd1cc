package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/access/oauth/oauthclient"
)

// Client is what a client properties file (--command-config) says about reaching the daemon.
type Client struct {
	Bootstrap      []string   // bootstrap.servers, as HOST:PORT or HOST
	TLS            *ClientTLS // nil: no TLS
	Mechanism      string     // one of auth.Mechanisms, or OAUTHBEARER; empty: no SASL
	User, Password string
	Warnings       []string
	Warn           func(string) // if set, receives the warnings about renewed TLS files, from any goroutine

	Tokens     oauthclient.Source // of OAUTHBEARER
	Extensions map[string]string
}

func (c *Client) warnLater(text string) {
	if c.Warn != nil {
		c.Warn(text)
	}
}

// ClientFile reads a client file with the names of Kafka's Java client or of librdkafka. A setting that asks for
// protection takes effect, or gives an error or a warning.
func ClientFile(path string) (*Client, error) {
	file, err := File(path)
	if err != nil {
		return nil, err
	}

	layers, refs, err := expand([]Layer{file}, func(name string) bool {
		forProvider := strings.HasPrefix(name, providerCA) && file.Values[tokenURL] != ""
		return clientUses(name) || forProvider
	})
	if err != nil {
		return nil, err
	}

	c, err := newClient(&layers[0])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, refs.Hide(err))
	}

	if path != "" && len(file.Values) == 0 { // as a secret that was not mounted
		layers[0].warnf("it has no settings, so it gives no address, TLS or login")
	}
	c.Warnings = layers[0].Warnings
	return c, nil
}

// newClient reads the addresses, TLS and login from a layer whose references are replaced. It adds warnings to l.
func newClient(l *Layer) (c *Client, err error) {
	set := l.Values
	if err := cmp.Or(MisplacedSecret(set, mayShow), checkClientForm(l), checkClientNames(l)); err != nil {
		return nil, err
	}

	protocol := strings.ToUpper(set[securityProtocol])
	if !slices.Contains([]string{"", "PLAINTEXT", "SASL_PLAINTEXT", "SSL", "SASL_SSL"}, protocol) {
		return nil, fmt.Errorf("%s=%.40q is none of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL", securityProtocol,
			set[securityProtocol])
	}
	if err := checkUnused(l, protocol); err != nil {
		return nil, err
	}

	c = &Client{}
	for _, server := range splitList(cmp.Or(set["bootstrap.servers"], set["metadata.broker.list"])) {
		if scheme, addr, ok := strings.Cut(server, "://"); ok {
			server = addr
			if protectedValue.MatchString(scheme) && !strings.EqualFold(scheme, protocol) {
				l.warnf("%.40q in bootstrap.servers is ignored; only %s turns on TLS or SASL", scheme, securityProtocol)
			}
		}
		c.Bootstrap = append(c.Bootstrap, server)
	}

	if strings.HasSuffix(protocol, "SSL") {
		c.TLS, err = clientTLS(l, c.warnLater)
		if err != nil {
			return nil, err
		}
	}
	if strings.HasPrefix(protocol, "SASL") {
		err = c.readSASL(l)
	}
	return c, err
}

func (c *Client) readSASL(l *Layer) error {
	set := l.Values
	name, err := oneOf(set, "sasl.mechanism", "sasl.mechanisms")
	if err != nil {
		return err
	}
	c.Mechanism = strings.ToUpper(set[name])
	if c.Mechanism == oauth.Mechanism {
		return c.readOAuth(l)
	}
	if err := checkNoOAuth(set); err != nil {
		return err
	}

	c.User, c.Password = set["sasl.username"], set["sasl.password"]
	if jaas := set["sasl.jaas.config"]; jaas != "" {
		user, password, err := parseJAAS(jaas)
		if err != nil {
			return err
		}
		if cmp.Or(c.User, user) != user || cmp.Or(c.Password, password) != password {
			return errors.New("sasl.jaas.config differs from sasl.username and sasl.password; keep one of the two")
		}
		c.User, c.Password = user, password
	}

	if c.User == "" || c.Password == "" {
		return errors.New(`SASL needs sasl.username and sasl.password, or sasl.jaas.config with username="..." and ` +
			`password="..."`)
	}
	if !slices.Contains(auth.Mechanisms, c.Mechanism) {
		return fmt.Errorf("sasl.mechanism=%.40q is none of %s, OAUTHBEARER", set[name],
			strings.Join(auth.Mechanisms, ", "))
	}
	return nil
}

// oneOf returns which of several settings for the same purpose has a value, or "". Different values are an error.
func oneOf(set map[string]string, names ...string) (string, error) {
	found := ""
	for _, name := range names {
		switch {
		case set[name] == "":
		case found == "":
			found = name
		case set[name] != set[found]:
			return "", fmt.Errorf("both %s and %s are set; keep one", found, name)
		}
	}
	return found, nil
}
