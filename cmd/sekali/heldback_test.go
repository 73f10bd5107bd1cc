package main

import (
	"errors"
	"strings"
)

// readable returns the records of a topic up to its oldest open transaction, if it has one, joined by blanks.
func (x *tools) readable(topic string, flags ...string) (records string) {
	x.t.Helper()
	until(x.t, func() error {
		code, out, errs := x.run(append([]string{"consume", topic, "-e", "--timeout", "1s"}, flags...)...)
		if code != exitOK && !strings.Contains(errs, "holds back the rest") {
			return errors.New(errs)
		}
		records = strings.Join(strings.Fields(out), " ")
		return nil
	})
	return records
}

// wantReadable fails unless these are the records before the topic's oldest open transaction.
func (x *tools) wantReadable(topic, want string) {
	x.t.Helper()
	if got := x.readable(topic); got != want {
		x.t.Errorf("%s has %q before its open transaction, want %q", topic, got, want)
	}
}
