// Package queueadmin creates, describes and redrives queues, for the command line, the Go API and HTTP alike. It is a
// client: it keeps no state, and has the rights of its caller.
package queueadmin

import (
	"errors"
	"fmt"
	"strings"

	"sekali/internal/feature"
	"sekali/internal/front"
)

// Settings of a queue.
const (
	LimitSetting = feature.LimitSetting
	StartSetting = feature.StartSetting
)

const (
	prefixSetting = "errors.deadletterqueue.topic.name.prefix" // of a node
	enableSetting = "errors.deadletterqueue.group.enable"      // of a topic
)

func invalid(format string, args ...any) error {
	return &front.Error{Kind: front.ErrInvalid, Message: fmt.Sprintf(format, args...)}
}

// explainDenial adds the rights that a step needs to its denial, since the broker names none.
func explainDenial(err error, rights string) error {
	e, _ := errors.AsType[*front.Error](err)
	if e == nil || !errors.Is(err, front.ErrDenied) {
		return err
	}

	explained := *e
	explained.Message = strings.TrimSuffix(e.Message, ".") + "; to create or ensure a queue needs " + rights
	return &explained
}

// explainLevel replaces the rejection of a backoff or a redrive by its cause, if the cluster has neither yet. A node of
// 0.3.0 knows no such setting, and takes a redrive for a reset, for which the workers would have to stop.
func explainLevel(err error, source *front.Topic) error {
	if source.Delays || front.Temporary(err) || errors.Is(err, front.ErrDenied) {
		return err
	}
	return &front.Error{Kind: front.ErrRejected, Cause: errors.ErrUnsupported, Message: "the delays and redrives of " +
		"queues need feature level 5; upgrade every node, and see sekali cluster status"}
}

// explainLevel6 is explainLevel for the dismissal of letters and the redrive of their copies.
func explainLevel6(err error, source *front.Topic) error {
	if source.QueueRules || errors.Is(err, front.ErrDenied) {
		return err
	}
	return &front.Error{Kind: front.ErrRejected, Cause: errors.ErrUnsupported, Message: "to dismiss letters or to " +
		"redrive their copies needs feature level 6; upgrade every node, and see sekali cluster status"}
}
