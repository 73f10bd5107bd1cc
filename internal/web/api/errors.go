package api

import (
	"errors"
	"net/http"
	"strings"

	"sekali/internal/front"
	"sekali/internal/web/problem"
)

// kinds gives each error of front its status and code.
var kinds = map[error]struct {
	status int
	code   string
}{
	front.ErrInvalid:        {http.StatusBadRequest, "invalid"},
	front.ErrDenied:         {http.StatusForbidden, "denied"},
	front.ErrNotFound:       {http.StatusNotFound, "not-found"},
	front.ErrDedupOff:       {http.StatusConflict, "dedup-off"},
	front.ErrPending:        {http.StatusConflict, "pending"},
	front.ErrGroupActive:    {http.StatusConflict, "group-active"},
	front.ErrFenced:         {http.StatusConflict, "fenced"},
	front.ErrLockLost:       {http.StatusConflict, "lock-lost"},
	front.ErrRecreated:      {http.StatusGone, "recreated"},
	front.ErrMoved:          {http.StatusPreconditionFailed, "moved"},
	front.ErrTooLarge:       {http.StatusRequestEntityTooLarge, "too-large"},
	front.ErrOutOfRange:     {http.StatusRequestedRangeNotSatisfiable, "out-of-range"},
	front.ErrConflict:       {http.StatusUnprocessableEntity, "conflict"},
	front.ErrRejected:       {http.StatusUnprocessableEntity, "rejected"},
	front.ErrUnavailable:    {http.StatusServiceUnavailable, "unavailable"},
	front.ErrClosed:         {http.StatusServiceUnavailable, "unavailable"},
	front.ErrFull:           {http.StatusServiceUnavailable, "ids-full"},
	front.ErrUnknownOutcome: {http.StatusGatewayTimeout, "unknown-outcome"},
	front.ErrStorage:        {http.StatusInsufficientStorage, "storage"},
}

// newProblem is a problem with the status and code of one of front's kinds.
func newProblem(kind error, format string, args ...any) *problem.Problem {
	k, ok := kinds[kind]
	if !ok {
		k.status, k.code = http.StatusInternalServerError, "internal"
	}
	p := problem.New(k.status, k.code, format, args...)
	p.Retry = p.Retry || errors.Is(kind, front.ErrPending)
	return p
}

func invalid(format string, args ...any) *problem.Problem {
	return newProblem(front.ErrInvalid, format, args...)
}

func problemOf(err error) *problem.Problem {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return p
	}
	e, ok := errors.AsType[*front.Error](err)
	if !ok {
		return newProblem(nil, "%v", err)
	}

	p := newProblem(e.Kind, "%s", strings.TrimPrefix(e.Error(), "sekali: "))
	p.Cause = e
	switch {
	case errors.Is(e.Kind, front.ErrMoved):
		p = p.With("actual", e.Actual)
	case errors.Is(e.Kind, front.ErrOutOfRange):
		p = p.With("start", e.Start).With("end", e.End)
	}
	return p
}

// mayBeDone is for calls that are safe to repeat. If one ends for want of a coordinator, an attempt may have succeeded.
func mayBeDone(err error) error {
	if p := problemOf(err); p.Status < http.StatusInternalServerError {
		return p
	}
	return newProblem(front.ErrUnknownOutcome, "outcome unknown, send the request again: %v", err)
}
