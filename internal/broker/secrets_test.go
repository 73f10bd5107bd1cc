package broker

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
)

// TestSecretsAtRunTime: neither the answer to a change nor the log of one that was stored holds a secret.
func TestSecretsAtRunTime(t *testing.T) {
	const secret = "hunter2"
	n := startNode(t)
	for name, value := range map[string]string{
		"ssl.keystore.password": secret, "listener.name.a.ssl.key.pasword": secret, "ssl.key.password" + secret: "",
		"log.retention.ms": "1,ssl.key.password=" + secret,
	} {
		err := n.settings.Change(true, false, func(own map[string]string) error {
			own[name] = value
			return nil
		})
		if err == nil || strings.Contains(err.Error()+api.RefuseErr(err).Why, secret) {
			t.Errorf("%s: %v", name, err)
		}
		stored := func(map[string]string) (map[string]string, error) { return map[string]string{name: value}, nil }
		if err := n.store.UpdateBroker("", stored); err != nil {
			t.Fatal(err)
		}
		var said bytes.Buffer
		c := n.cfg
		c.Log = slog.New(slog.NewTextHandler(&said, nil))
		if err := settings.NewLive(c, Defaults(), n.tlsChanges).Attach(n.store); err != nil || said.Len() == 0 ||
			strings.Contains(said.String(), secret) {
			t.Errorf("%s, stored: %v, log %q", name, err, &said)
		}
	}
}
