package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/broker/initial"
)

// Resolve lays the layers over the defaults, weakest first, after replacing their references to config providers.
// Neither its error nor its warnings show what a provider gave.
func Resolve(layers ...Layer) (*Resolved, error) {
	if err := refused(layers); err != nil {
		return nil, err
	}
	layers, refs, err := expand(layers, isOurs)
	if err != nil {
		return nil, err
	}

	followImages(layers, imageDirs)
	withoutControllers(layers)
	withoutOverriddenID(layers)
	if err := checkBareListener(layers); err != nil {
		return nil, refs.Hide(err)
	}

	var warnings []string
	for _, l := range layers {
		warnings = append(warnings, l.Warnings...)
	}

	// apply takes log.dirs out of the layers, and passes over an empty one.
	hadDirs := strongest(layers, "log.dirs") >= 0

	c, err := apply(layers...)
	if err != nil {
		// A warning about the rejected setting may be the cause, such as a reference that was taken as text.
		for _, w := range warnings {
			if name, ok := firstSetting(w); ok && strings.Contains(err.Error(), name) {
				err = fmt.Errorf("%w\n%s", err, w)
			}
		}
		return nil, shorten(refs.Hide(err))
	}

	if clustered(layers) {
		c.Warnings = append(c.Warnings, c.ClusterRisks()...)
		if c.Get(initial.TopicsSetting) != "" {
			c.Warnings = append(c.Warnings, initial.TopicsSetting+" is for a single node; run `sekali topic create`")
		}
	}
	for _, l := range layers {
		c.Warnings = append(c.Warnings, l.volumes.passedOver(c.Store.Dir)...)
	}
	if hadDirs && c.From["log.dir"] == "" {
		c.Warnings = append(c.Warnings, fmt.Sprintf("log.dirs is empty, so the data directory is %q", c.Store.Dir))
	}
	if strings.HasPrefix(c.Store.Dir, "~") {
		c.Warnings = append(c.Warnings, fmt.Sprintf("log.dir=%q is below the working directory: ~ is not expanded; "+
			"write the full path for the home directory", c.Store.Dir))
	}
	if strings.IndexAny(c.Store.Dir, `"'`) == 0 {
		c.Warnings = append(c.Warnings, fmt.Sprintf("log.dir=%q has quotes in its name; write it without them",
			c.Store.Dir))
	}
	if strings.Contains(c.Store.Dir, " #") || strings.Contains(c.Store.Dir, "\t#") {
		c.Warnings = append(c.Warnings, fmt.Sprintf("log.dir=%q has a comment in its name; give that a line of its own",
			c.Store.Dir))
	}

	// log.dirs is reported as log.dir, so its reference must be found under that name too.
	if refs["log.dirs"].written != "" && refs["log.dirs"].value == c.Store.Dir {
		refs["log.dir"] = refs["log.dirs"]
	}
	for _, w := range c.Warnings {
		warnings = append(warnings, refs.hide(w))
	}
	c.Warnings, c.References = warnings, refs
	return c, nil
}

// Warn adds warnings, without what a provider gave.
func (c *Resolved) Warn(warnings ...string) {
	for _, w := range warnings {
		c.Warnings = append(c.Warnings, c.References.hide(w))
	}
}

// shorten cuts the middle out of a message that quotes a very long value: the setting comes first and the reason last.
func shorten(err error) error {
	const keep = 2000
	text := err.Error()
	if len(text) <= 2*keep {
		return err
	}
	return errors.New(strings.ToValidUTF8(text[:keep]+" ... "+text[len(text)-keep:], ""))
}

// firstSetting returns the first word of a message that is the name of one of our settings.
func firstSetting(message string) (string, bool) {
	for word := range strings.FieldsSeq(message) {
		if word = strings.TrimSuffix(word, ":"); isOurs(word) {
			return word, true
		}
	}
	return "", false
}

func (l *Layer) warnf(format string, args ...any) {
	l.Warnings = append(slices.Clip(l.Warnings), l.Source+": "+fmt.Sprintf(format, args...))
}

// withoutControllers takes the controller's listeners and their own settings out of the layers that were written for
// Kafka. One layer may name the controller and another list the listeners.
func withoutControllers(layers []Layer) {
	const setting = "controller.listener.names"
	var names, listeners string
	for _, l := range layers {
		if v, ok := l.Values[setting]; ok && l.fromKafka {
			names = v
		}
	}

	for _, l := range layers {
		if l.fromKafka && names != "" && l.Values != nil {
			l.Values[setting] = names
			dropControllers(l.Values)
		}
		if v, ok := l.Values["listeners"]; ok {
			listeners = "," + strings.ToLower(strings.Join(splitList(v), ","))
		}
	}

	for _, controller := range splitList(strings.ToLower(names)) {
		if strings.Contains(listeners, ","+controller+"://") {
			continue // it is served after all
		}
		for _, l := range layers {
			maps.DeleteFunc(l.Values, func(name, _ string) bool {
				return l.fromKafka && strings.HasPrefix(strings.ToLower(name), "listener.name."+controller+".")
			})
		}
	}
}
