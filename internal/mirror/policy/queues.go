package policy

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/feature"
	"sekali/internal/share"
)

// ReadQueue returns the settings that are set on a share group of the source. native adds the defaults in which the
// group differs from Kafka's (share.Group.Native).
func ReadQueue(ctx context.Context, src kmsg.Requestor, group string, native bool) (Settings, error) {
	d, err := describeQueue(ctx, src, onSource, group)
	want := withDefaults(d.own, native)

	// A switch that is off is as good as unset, and would make the target list its feature.
	for _, s := range feature.GroupSettings {
		isOff := s.Type == feature.Switch && strings.EqualFold(strings.TrimSpace(want[s.Name]), "false")
		if isOff && s.Feature != "" {
			delete(want, s.Name)
		}
	}
	return want, err
}

func withDefaults(own Settings, native bool) Settings {
	all := Settings{}
	if native {
		all = share.NativeSettings()
	}
	maps.Copy(all, own)
	return all
}

// QueueChanges returns what SyncQueue would change. Settings that the target does not know are left out.
func QueueChanges(ctx context.Context, tgt kmsg.Requestor, group string, want Settings) (map[string]*string, error) {
	d, err := describeQueue(ctx, tgt, onTarget, group)
	for name := range want {
		if strings.HasPrefix(name, share.SettingPrefix) { // described only once it is set
			d.effective[name] = d.own[name]
		}
	}

	todo := map[string]*string{}

	for name := range d.effective {
		if value, wanted := want[name]; wanted && value != d.own[name] {
			todo[name] = &value
		} else if value != d.own[name] {
			todo[name] = nil
		}
	}

	// These lists only grow, since the target's own entries may lead to the last copies of its letters.
	for _, list := range share.FormerSettings {
		delete(todo, list)
		if both := share.Entries(d.own[list], want[list]); len(both) > len(share.Entries(d.own[list])) {
			todo[list] = new(strings.Join(both, ","))
		}
	}
	return todo, err
}

// SyncQueue gives a group of the target the settings of a queue.
func SyncQueue(ctx context.Context, tgt kmsg.Requestor, group string, want Settings) error {
	todo, err := QueueChanges(ctx, tgt, group, want)
	if err != nil {
		return err
	}
	return alterQueue(ctx, tgt, group, todo)
}

// FormerIDs returns the entries of share.FormerID that a queue of the target has.
func FormerIDs(ctx context.Context, tgt kmsg.Requestor, group string) ([]string, error) {
	d, err := describeQueue(ctx, tgt, onTarget, group)
	return share.Entries(d.own[share.FormerIDsSetting]), err
}

// AddFormerIDs adds to those entries.
func AddFormerIDs(ctx context.Context, tgt kmsg.Requestor, group string, entries []string) error {
	has, err := FormerIDs(ctx, tgt, group)
	if err != nil {
		return err
	}

	both := share.Entries(append(has, entries...)...)
	return alterQueue(ctx, tgt, group, map[string]*string{share.FormerIDsSetting: new(strings.Join(both, ","))})
}

func alterQueue(ctx context.Context, tgt kmsg.Requestor, group string, todo map[string]*string) error {
	if len(todo) == 0 {
		return nil
	}
	return alterResource(ctx, tgt, kmsg.ConfigResourceTypeGroupConfig, group, fmt.Sprintf("group %q", group), todo)
}

func describeQueue(ctx context.Context, r kmsg.Requestor, s side, group string) (description, error) {
	req := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group},
	}}
	resp, err := req.RequestWith(ctx, r)
	if err == nil && len(resp.Resources) != 1 {
		err = errIncomplete
	}
	if err != nil {
		return description{effective: Settings{}, own: Settings{}}, err
	}
	return queueDescription(resp.Resources[0], s)
}

func queueDescription(res kmsg.DescribeConfigsResponseResource, s side) (description, error) {
	d := description{effective: Settings{}, own: Settings{}}
	for _, c := range res.Configs {
		if !strings.HasPrefix(strings.TrimPrefix(c.Name, "sekali."), "share.") &&
			!strings.HasPrefix(c.Name, "errors.deadletterqueue.") {
			continue
		}

		d.effective[c.Name] = ""
		if c.Value != nil {
			d.effective[c.Name] = *c.Value
		}
		if c.Source == kmsg.ConfigSourceGroupConfig {
			d.own[c.Name] = d.effective[c.Name]
		}
	}
	return d, s.failure(res.ErrorCode, res.ErrorMessage, fmt.Sprintf("DescribeConfigs on group %q", res.ResourceName))
}
