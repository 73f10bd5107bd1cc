package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/settings"
)

// Setting describes one server-wide setting. It has Kafka's name where Kafka has one; the others begin with "sekali.".
type Setting struct {
	Name    string
	Type    kmsg.ConfigType
	Doc     string
	Dynamic bool // AlterConfigs can change it while the server runs
}

// Settings lists the server-wide settings by name, without the defaults of topic settings, which store.Settings lists.
// The slice is the caller's.
func Settings() []Setting {
	var all []Setting
	for _, s := range settings.All() {
		all = append(all, Setting{s.Name, s.Type, s.Doc, s.Dynamic})
	}
	return all
}

// IsSetting reports whether there is a server-wide setting of that name that is not a default of the topic settings.
func IsSetting(name string) bool { return settings.IsSetting(name) }

// SettingError says why a value was rejected for a setting.
type SettingError struct{ Name, Value, Reason string }

// Error names the setting and the reason, and the value unless it may be a secret.
func (e *SettingError) Error() string { return (*settings.SettingError)(e).Error() }

// Hidden stands in a message for text that may be a secret.
const Hidden = settings.Hidden

// HoldsSecret reports whether a value contains a private key or a secret setting.
func HoldsSecret(value string) bool { return settings.HoldsSecret(value) }

// NamesSecret reports whether text contains the name of a setting whose value is a secret.
func NamesSecret(text string) bool { return settings.NamesSecret(text) }

// ShownName is what a message may show of a word that was given as the name of a setting: [Hidden] replaces what
// follows a separator or the name of a secret, long names are cut, and invisible characters are escaped.
func ShownName(word string) string { return settings.ShownName(word) }
