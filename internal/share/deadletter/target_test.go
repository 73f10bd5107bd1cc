package deadletter

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func TestTopicsThatMayHaveLetters(t *testing.T) {
	for _, c := range []struct{ prefix, name, setting, value, want string }{
		{"dlq.", "dlq.q", "", "", "<nil>"},
		{"", "ledger", enableSetting, "TRUE", "<nil>"},
		{"dlq.", "ledger", "", "", `must begin with "dlq."`},
		{"", "__sekali_writes", "", "", "internal"},
		{"dlq.", "dlq.source", "", "", "its own letters"},
		{"dlq.", "dlq.q", enableSetting, "false", enableSetting},
		{"dlq.", "dlq.q", "sekali.mirror", "east", "mirror"},
		{"dlq.", "dlq.q", "cleanup.policy", "delete,compact", "compaction"},
	} {
		settings := map[string]string{enableSetting: "true"}
		settings[c.setting] = c.value
		err := cmp.Or(Policy{Prefix: c.prefix}.CheckName(c.name, "dlq.source"), CheckSettings(settings))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
