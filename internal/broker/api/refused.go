package api

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
)

// Again rejects a resource if the request has named it before. A response with an entry for each repeat could be many
// thousand times as large as the request.
func Again(before bool) *Refused {
	if before {
		return Refuse(kerr.InvalidRequest, "Each resource must appear at most once.")
	}
	return nil
}

// Refused says that one item of an administrative request is not done: the code, and where the version has room, why.
type Refused struct {
	Code int16
	Why  string
}

// Error is what the client is told.
func (r *Refused) Error() string { return r.Why }

// Refuse makes a refusal from an error of the protocol.
func Refuse(e *kerr.Error, why string) *Refused { return &Refused{e.Code, why} }

// RefuseErr makes a refusal from an error of the store or of the settings.
func RefuseErr(err error) *Refused {
	var no *Refused
	var setting *settings.SettingError
	switch {
	case errors.As(err, &no):
		return no
	case errors.As(err, &setting):
		return Refuse(kerr.InvalidConfig, "Setting "+setting.Told())
	case errors.Is(err, settings.ErrReadOnly):
		return Refuse(kerr.InvalidRequest, strings.TrimPrefix(err.Error(), "broker: "))
	}
	return &Refused{CodeOf(err), ClientText(err)}
}

// ClientText is what a client is told of an error: without the places in our code, which say nothing to it.
func ClientText(err error) string {
	if t, ok := errors.AsType[*store.TopicError](err); ok {
		err = t.Err
		if errors.Is(err, store.ErrTopicExists) {
			return "Topic '" + t.Topic + "' already exists."
		}
	}
	return strings.TrimPrefix(err.Error(), "store: ")
}
