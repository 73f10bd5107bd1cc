// Package queueadmin creates, describes and redrives queues, for the command line, the Go API and HTTP alike. It is a
// client: it keeps no state, and has the rights of its caller.
package queueadmin

import (
	"fmt"

	"sekali/internal/front"
)

// Settings of a queue.
const (
	LetterTopicSetting = "errors.deadletterqueue.topic.name"
	LimitSetting       = "share.delivery.count.limit"
	StartSetting       = "share.auto.offset.reset"
)

const (
	prefixSetting = "errors.deadletterqueue.topic.name.prefix" // of a node
	enableSetting = "errors.deadletterqueue.group.enable"      // of a topic
)

func invalid(format string, args ...any) error {
	return &front.Error{Kind: front.ErrInvalid, Message: fmt.Sprintf(format, args...)}
}
