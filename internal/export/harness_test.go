package export_test

import (
	"testing"

	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// Short names for the shared fixtures.
const (
	homeDir     = storetest.HomeDir
	homeWall    = storetest.HomeWall
	topicOrders = storetest.TopicOrders
	topicTxn    = storetest.TopicTxn
	topicStamp  = storetest.TopicStamp
	topicTrim   = storetest.TopicTrim
	topicEmpty  = storetest.TopicEmpty
)

var (
	files   = storetest.Files
	sum     = storetest.Sum
	laidOut = storetest.LaidOut
)

// home lets these tests add methods to the shared fixture.
type home struct{ *storetest.Home }

func mustOpenHome(t testing.TB, fs vfs.FS) *home {
	t.Helper()
	return &home{storetest.MustOpenHome(t, fs)}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
