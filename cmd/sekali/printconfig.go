package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/base/retention"
	"sekali/internal/broker/settings"
	"sekali/internal/cli/config"
	"sekali/internal/cluster"
	"sekali/internal/cluster/bootstrap"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// printedSetting is one line of --print-config.
type printedSetting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"`
	Note   string `json:"note,omitempty"` // why the value does less than it says

	implied bool // worked out at each start or for each topic, so a file that stated it would mean something else
}

// effective lists every setting with its value and where it comes from. Changes made at run time are stored in the data
// directory and win over all else.
func effective(c *config.Resolved) ([]printedSetting, error) {
	state, err := storedState(c.Store.Dir)
	if err != nil {
		return nil, err
	}
	changed, err := storedChanges(&c.Config, state)
	if err != nil {
		return nil, err
	}
	conf := c.Config
	conf.NodeID = nodeID(&conf)
	source := func(names ...string) string {
		for _, n := range names {
			if _, ok := changed[n]; ok {
				return "changed at run time"
			}
		}
		for _, n := range names {
			if s, ok := c.From[n]; ok {
				return s
			}
		}
		return "default"
	}
	for name, value := range changed {
		if err := conf.Set(name, value); err != nil {
			return nil, fmt.Errorf("stored change: %w", err)
		}
	}
	var all []printedSetting
	add := func(name, value string, names ...string) *printedSetting {
		all = append(all, printedSetting{Name: name, Value: value, Source: source(append(names, name)...)})
		return &all[len(all)-1]
	}
	for _, s := range settings.All() {
		add(s.Name, conf.Get(s.Name))
	}
	for _, s := range store.Settings() {
		if s.Server == "" {
			continue
		}
		if p := add(s.Server, conf.Store.Topic.Value(s.Name), s.Synonyms...); !s.Acts(namesCluster(c)) {
			p.Note = "no effect"
		}
	}
	if namesCluster(c) {
		for _, s := range config.ClusterSettings() {
			p := add(s.Name, cmp.Or(conf.Get(s.Name), s.Default))
			p.implied = p.Source == "default"
		}
	}
	named := maps.Clone(c.From)
	maps.Copy(named, changed)
	for name := range named {
		if strings.HasPrefix(name, "listener.name.") && settings.IsSetting(name) {
			add(name, conf.Get(name))
		} else if name == cluster.LeaderRateSetting || name == cluster.FollowerRateSetting {
			add(name, conf.Get(name)).implied = true // only a change at run time sets it
		}
	}
	replicas := defaultReplicas(c, state)
	for i, s := range all {
		all[i].workOut(c, replicas)
		all[i].hold(state)
		if written, secret := c.References.Written(s.Name); written != "" && s.Source == c.From[s.Name] {
			all[i].Source += ", from " + strconv.Quote(written)
			if secret {
				all[i].Value = written
			}
		}
		if all[i].Value == settings.Hidden {
			all[i].implied = true // a file must not take that for the password
		}
	}
	slices.SortFunc(all, func(a, b printedSetting) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// workOut corrects the settings whose values depend on the cluster. A new topic gets so many replicas.
func (s *printedSetting) workOut(c *config.Resolved, replicas int) {
	switch unset := s.Source == "default"; {
	case s.Name == minISRSetting && unset:
		s.Value, s.implied = strconv.Itoa(cluster.Floor(0, replicas)), true
		if namesCluster(c) {
			s.Source = "default: a majority of each partition's replicas"
		}
	case s.Name == minISRSetting:
		if n, _ := strconv.Atoi(s.Value); n > replicas {
			s.Note = fmt.Sprintf("counts as %d, the replicas of a new topic", replicas)
		}
	case s.Name == "default.replication.factor":
		s.Value = strconv.Itoa(replicas)
	case s.Name == "node.id" && namesCluster(c) && !c.NamesNode():
		if _, err := store.ReadIdentity(vfs.OS(), c.Store.Dir); err != nil {
			s.Value, s.Source, s.implied = "", "default: found at the first start", true
		}
	}
}

// hold replaces a default that keeps less than the recorded value. A file that named the default would order the loss.
func (s *printedSetting) hold(state *meta.State) {
	setting, guarded := retention.Named(s.Name)
	if it, ok := state.Get(retention.PolicyKey); ok && guarded && s.Source == "default" {
		if value, ok := retention.Decode(it.Value)[s.Name]; ok && setting.KeepsLess(s.Value, value) {
			s.Value, s.Source = value, "recorded in the data directory"
		}
	}
}

func namesCluster(c *config.Resolved) bool {
	return c.Get("sekali.cluster.nodes") != "" || c.Get("sekali.cluster.peer") != ""
}

// defaultReplicas is the replication factor of a new topic. A cluster of unknown size counts as three nodes.
func defaultReplicas(c *config.Resolved, state *meta.State) int {
	if !namesCluster(c) {
		return 1
	}
	if n, err := strconv.Atoi(c.Get("default.replication.factor")); err == nil {
		return n
	}
	founders, _ := bootstrap.ParseNodes(c.Get("sekali.cluster.nodes"))
	roster, _ := cluster.ReadRoster(state, founders)
	return min(cmp.Or(len(roster.Members), 3), 3)
}

// nodeID is the id that a start with these settings would have.
func nodeID(c *settings.Config) int32 {
	if id, err := store.ReadIdentity(vfs.OS(), c.Store.Dir); err == nil && id.NodeID >= 0 && c.NodeID == 0 {
		return id.NodeID
	}
	return c.NewNodeID()
}

// storedState needs no daemon and changes nothing; a directory that does not exist has an empty state.
func storedState(dir string) (*meta.State, error) {
	if ok, err := vfs.Exists(vfs.OS(), dir); err != nil || !ok {
		return &meta.State{}, err
	}
	state, _, err := meta.Read(dir, vfs.OS())
	return state, err
}

// storedChanges are the settings changed at run time, those for this node over those for all.
func storedChanges(c *settings.Config, state *meta.State) (map[string]string, error) {
	_, servers, err := store.ReadCatalog(state)
	if err != nil {
		return nil, err
	}
	changed := maps.Clone(servers[""])
	if changed == nil {
		changed = map[string]string{}
	}
	maps.Copy(changed, servers[strconv.Itoa(int(nodeID(c)))])
	return changed, nil
}

// printConfig writes the settings so that the output is a configuration file that means the same.
func printConfig(w io.Writer, c *config.Resolved, asJSON bool) error {
	all, err := effective(c)
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(w, all)
	}
	for _, s := range all {
		if s.Note != "" {
			s.Source += "; " + s.Note
		}
		if s.implied {
			s.Name = "#" + s.Name
		}
		if _, err := fmt.Fprintf(w, "# %s\n%s=%s\n", s.Source, s.Name, escapeProperty(s.Value)); err != nil {
			return err
		}
	}
	return nil
}

func escapeProperty(v string) string {
	return strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\t", `\t`, "\r", `\r`).Replace(v)
}
