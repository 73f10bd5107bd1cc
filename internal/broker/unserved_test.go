package broker

import (
	"encoding/binary"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/testkit"
	"sekali/internal/testkit/rawclient"
)

func TestUnservedRequestIsLogged(t *testing.T) {
	var logged testkit.Log
	n := start(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&logged, nil)) })
	for _, w := range []struct {
		key, version uint16
		request, why string
	}{
		{9, 0, "key=9 request=OffsetFetch version=0", "versions 1 to 10 are supported: upgrade the client"},
		{0, 2, "key=0 request=Produce version=2", "versions 3 to 13 are supported"},
		{3, 99, "key=3 request=Metadata version=99", "let the client negotiate"},
		{84, 0, "key=84 request=ReadShareGroupState version=0", "share groups"},
		{88, 0, "key=88 request=StreamsGroupHeartbeat version=0", "streams groups"},
		{38, 3, "key=38 request=CreateDelegationToken version=3", "delegation tokens"},
		{999, 0, "key=999 request=Unknown version=0", "no version of this request"},
	} {
		frame := rawclient.Frame(1, "old\ntool", kmsg.NewPtrApiVersionsRequest())
		binary.BigEndian.PutUint16(frame[4:], w.key)
		binary.BigEndian.PutUint16(frame[6:], w.version)
		c := n.dial()
		if err := c.SendRaw(frame); err != nil || !c.Closed(5*time.Second) {
			t.Fatalf("%s: the connection stays open: %v", w.request, err)
		}
		_, rest, _ := strings.Cut(logged.String(), `client="old\ntool" `+w.request)
		if line, _, _ := strings.Cut(rest, "\n"); !strings.Contains(line, w.why) {
			t.Errorf("no line with %s and %q in:\n%s", w.request, w.why, logged.String())
		}
	}
}

func TestEveryKeyOfAnUnsupportedFeatureNamesIt(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		name, want := kmsg.NameForKey(key), ""
		for part, why := range map[string]string{
			"ShareGroupState": api.NoShareState, "Streams": api.NoStreamsGroups, "DelegationToken": api.NoDelegationTokens,
			"UnregisterBroker": api.NoUnregister} {
			if strings.Contains(name, part) {
				want = why
			}
		}
		if unsupportedKeys[key] != want {
			t.Errorf("%s: %q, want %q", name, unsupportedKeys[key], want)
		}
	}
}

func TestResponsesNameUnsupportedFeatures(t *testing.T) {
	c := start(t, nil).dial()
	says := func(message *string, what string) bool { return message != nil && strings.Contains(*message, what) }
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType, find.CoordinatorKeys = 6, coordinatorShare, []string{"g:topic:0"}
	found := call[*kmsg.FindCoordinatorResponse](t, c, find).Coordinators[0]
	if found.ErrorCode != kerr.InvalidRequest.Code || !says(found.ErrorMessage, "share groups") {
		t.Errorf("FindCoordinator: %+v", found)
	}
	for feature, name := range map[string]string{
		"streams.version": "streams groups", "kraft.version": "No upgrade is needed",
	} {
		update := kmsg.NewPtrUpdateFeaturesRequest()
		update.Version, update.FeatureUpdates = 2, []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: feature, MaxVersionLevel: 1, UpgradeType: featureUpgrade}}
		if resp := call[*kmsg.UpdateFeaturesResponse](t, c, update); !says(resp.ErrorMessage, name) {
			t.Errorf("UpdateFeatures of %s: %+v", feature, resp)
		}
		update.FeatureUpdates[0].MaxVersionLevel, update.FeatureUpdates[0].UpgradeType = 0, featureDowngrade
		if resp := call[*kmsg.UpdateFeaturesResponse](t, c, update); resp.ErrorCode != 0 {
			t.Errorf("disabling %s: %+v", feature, resp)
		}
	}
	token := []byte("n,,n=id,r=nonce,tokenauth=true")
	if scram, plain := loginFault("SCRAM-SHA-256", token), loginFault("PLAIN", token); scram != api.NoDelegationTokens ||
		plain != "invalid credentials" {
		t.Errorf("authentication with a token: SCRAM %q, PLAIN %q", scram, plain)
	}
}
