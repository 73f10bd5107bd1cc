package fuzz

import (
	"fmt"
	"slices"
	"testing"

	"sekali/batch"
)

// checkCursor wants the records and the error of Records from a Cursor, also from one that was used before.
func checkCursor(t *testing.T, v batch.View) {
	text := func(r batch.Record) string {
		r.Headers = append([]batch.Header{}, r.Headers...)
		return fmt.Sprintf("%#v", r)
	}
	var want []string
	wantErr := v.Records(func(r batch.Record) error {
		want = append(want, text(r))
		return nil
	})
	var c batch.Cursor
	defer c.Close()
	for range 2 {
		var got []string
		err := c.Open(v)
		for found := err == nil; found; {
			if found, err = c.Next(); found {
				got = append(got, text(c.Record))
			}
		}
		if !slices.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("%d records and %v, want %d and %v", len(got), err, len(want), wantErr)
		}
	}
}
