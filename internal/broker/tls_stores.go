package broker

import (
	"cmp"
	"fmt"
	"strings"

	"sekali/internal/base/tlsconf"
	"sekali/internal/broker/settings"
)

// chooseStores sets where a listener's key and trusted certificates come from: files, or the values of settings.
func (f *tlsFiles) chooseStores(c *Config, listener string) error {
	get := func(setting string) string { return c.Security.Of(listener, setting) }
	own := c.Security.ByListener[strings.ToLower(listener)]

	// If a store is given in both ways, the listener's own setting wins over that for all listeners.
	choose := func(location, inline string) (path, text string, err error) {
		path, text = c.Path(get(location)), get(inline)
		switch ownPath, ownText := own[location] != "", own[inline] != ""; {
		case path == "" || text == "":
			return path, text, nil
		case ownPath == ownText:
			return "", "", fmt.Errorf("both %s and %s are set; keep one", location, inline)
		case ownPath:
			return path, "", nil
		}
		return "", text, nil
	}

	var keyErr, trustErr error
	f.keyStore, f.inlineKey, keyErr = choose(settings.KeyStoreSetting, tlsconf.InlineKey)
	f.trustStore, f.inlineTrust, trustErr = choose(settings.TrustStoreSetting, tlsconf.InlineTrust)
	if f.inlineKey == "" {
		_, _, chainErr := choose(settings.KeyStoreSetting, tlsconf.InlineChain)
		return cmp.Or(keyErr, trustErr, chainErr)
	}

	if get(tlsconf.InlineChain) == "" {
		return fmt.Errorf("%s needs the key's certificates in %s", tlsconf.InlineKey, tlsconf.InlineChain)
	}
	f.inlineKey += "\n" + get(tlsconf.InlineChain)
	return trustErr
}

func (f *tlsFiles) hasKey() bool { return f.keyStore != "" || f.inlineKey != "" }

func (f *tlsFiles) hasTrust() bool { return f.trustStore != "" || f.inlineTrust != "" }

// keySource names the key store in a message.
func (f *tlsFiles) keySource() string {
	if f.inlineKey != "" {
		return tlsconf.InlineKey + " and " + tlsconf.InlineChain
	}
	return settings.KeyStoreSetting + " " + f.keyStore
}

// trustSource names the trust store in a message.
func (f *tlsFiles) trustSource() string {
	if f.inlineTrust != "" {
		return tlsconf.InlineTrust
	}
	return settings.TrustStoreSetting + " " + f.trustStore
}
