package api

import (
	"fmt"
	"strings"
	"testing"

	"sekali/internal/check"
)

func TestFanoutRaisesAPanicInItsCaller(t *testing.T) {
	raised := func(values ...any) (v any) {
		defer func() { v = recover() }()
		var all Fanout[int]
		for i, value := range values {
			all.Go(i, func() { panic(value) })
		}
		all.Wait()
		return nil
	}

	text := fmt.Sprint(raised("planted"))
	if !strings.Contains(text, "planted") || !strings.Contains(text, "fanout_test.go") {
		t.Errorf("the panic lacks its value or its place: %s", text)
	}

	broken := &check.Violation{Text: "an invariant"}
	if v := raised("planted", broken, "planted"); v != broken {
		t.Errorf("a broken invariant was raised as %v", v)
	}
}
