package share

import "sekali/internal/feature"

// The settings of a queue that Kafka lacks. feature.GroupSettings says what each does.
const (
	SettingPrefix = feature.QueuePrefix

	BackoffSetting     = feature.BackoffSetting
	BackoffMaxSetting  = feature.BackoffMaxSetting
	HoldSetting        = feature.QueueHoldSetting
	OrderedSetting     = feature.OrderedSetting
	ParkSetting        = feature.ParkSetting
	PassLettersSetting = feature.PassLettersSetting
	PausedSetting      = feature.PausedSetting
	TopicSetting       = feature.TopicSetting
)

// AutoCreateSetting is the setting of a node that lets workers create the queues that they name.
const AutoCreateSetting = "sekali.share.auto.create.enable"
