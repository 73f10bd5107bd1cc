package adminapi

import (
	"log/slog"

	"sekali/internal/protect"
)

// logProtection logs a change of a topic's own settings that sets or lifts its protection.
func logProtection(log *slog.Logger, topic string, old, set map[string]string) {
	switch was, is := protect.On(old), protect.On(set); {
	case is && !was:
		log.Info("a topic is protected from now on", "topic", topic)
	case was && !is:
		log.Warn("a topic's protection was lifted", "topic", topic)
	}
}
