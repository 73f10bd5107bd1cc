package main

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestEveryOrderIsPaidOnce(t *testing.T) {
	var out strings.Builder
	run(t, io.MultiWriter(&out, t.Output()), 2*time.Second)
	for _, want := range []string{"3 letters are redriven", "300 orders, 300 transfers, 300 records in paid."} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q", want)
		}
	}
}
