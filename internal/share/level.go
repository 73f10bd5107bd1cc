package share

// Level6Settings are the settings of a group that 0.4.0 would ignore. A cluster takes them from feature level 6 on, and
// a single node lists a feature before it stores one.
var Level6Settings = []string{
	FormerDeadTopicsSetting,
	FormerIDsSetting,
	HoldSetting,
	OrderedSetting,
	PassLettersSetting,
	PausedSetting,
	TopicSetting,
}

const (
	// PausedSetting keeps a queue from delivering records.
	PausedSetting = SettingPrefix + "paused"

	// TopicSetting names the only topic that a worker without a session may make a queue begin.
	TopicSetting = SettingPrefix + "topic"
)

// NeedsLevel6 reports whether the settings of a group have one of Level6Settings.
func NeedsLevel6(settings map[string]string) bool {
	for _, name := range Level6Settings {
		if settings[name] != "" {
			return true
		}
	}
	return false
}
