package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/base/textfile"
	"sekali/internal/broker/settings"
)

// References are the settings whose values came from config providers, by name.
type References map[string]reference

type reference struct {
	written, value string   // the value before and after expansion
	provided       []string // what the providers gave
}

// expand returns the layers with their references replaced and without the providers' own settings, which count for all
// layers. A reference that cannot be resolved is an error in a setting that is used and not overridden; elsewhere it
// stays text, as it does in Kafka.
func expand(layers []Layer, used func(name string) bool) ([]Layer, References, error) {
	p := &providers{settings: map[string]string{}, files: map[string]*propertyFile{}}
	strongest := map[string]int{}
	layers = slices.Clone(layers)
	for i := range layers {
		layers[i].Values = maps.Clone(layers[i].Values)
		for name, value := range layers[i].Values {
			strongest[name] = i
			if declaresProvider(name) {
				p.settings[name] = value
				delete(layers[i].Values, name)
			}
		}
	}

	refs := References{}
	for i := range layers {
		l := &layers[i]
		for _, name := range slices.Sorted(maps.Keys(l.Values)) {
			if strongest[name] != i {
				continue
			}
			r, undeclared, err := p.expand(l.Values[name])
			switch {
			case err != nil && used(name):
				return nil, nil, fmt.Errorf("%s: %s: %w", l.Source, name, err)
			case undeclared != "" && used(name):
				l.warnf("%s: ${%[2]s:...} is taken as text; to resolve it set %[3]s=%[2]s and %[3]s.%[2]s.class=%[4]s",
					name, undeclared, providersSetting, providerClasses[undeclared])
			}
			if err == nil && len(r.provided) > 0 {
				l.Values[name] = r.value
				refs[name] = r
			}
		}
	}
	return layers, refs, nil
}

// expand replaces the references in one value; what a provider gives is not expanded again. undeclared names a usual
// provider that is referred to and not declared.
func (p *providers) expand(written string) (r reference, undeclared string, err error) {
	r.written = written
	size := len(written)
	r.value = strings.TrimSpace(referenceForm.ReplaceAllStringFunc(written, func(text string) string {
		m := referenceForm.FindStringSubmatch(text)
		if err != nil || !p.declared(m[1]) {
			if providerClasses[m[1]] != "" {
				undeclared = m[1]
			}
			return text
		}

		value, lookupErr := p.lookup(m[1], m[2], m[3])
		size += len(value)
		if size > textfile.MaxSize {
			lookupErr = fmt.Errorf("the value is %w", textfile.ErrTooLarge)
		}
		if lookupErr != nil {
			err = fmt.Errorf("%.200q: %w", text, lookupErr)
		}
		r.provided = append(r.provided, value)
		return value
	}))
	return r, undeclared, err
}

// wordForm is a part of a provided value that a message may quote by itself. Shorter ones would match ordinary text.
var wordForm = regexp.MustCompile(`[^\s,;:="'/]{4,}`)

// hide takes provided values out of a message about their setting.
func (refs References) hide(message string) string {
	for _, name := range slices.Sorted(maps.Keys(refs)) {
		r := refs[name]
		if !strings.Contains(message, name) {
			continue
		}

		// Where the whole value is quoted, show it as it was written. The setting's name replaces itself, so that no word of
		// the value is hidden inside it: a Replacer takes the first pair that matches.
		var pairs []string
		if r.value != "" {
			pairs = []string{"=" + r.value, "=" + r.written, strconv.Quote(r.value), strconv.Quote(r.written)}
		}
		pairs = append(pairs, name, name)
		for _, word := range wordForm.FindAllString(strings.Join(r.provided, " "), -1) {
			for _, shown := range []string{word, strings.ToUpper(word), strings.ToLower(word)} {
				pairs = append(pairs, shown, settings.Hidden, strings.Trim(strconv.Quote(shown), `"`), settings.Hidden)
			}
		}
		message = strings.NewReplacer(pairs...).Replace(message)
	}
	return message
}

// Hide returns err without what config providers gave to the settings it names.
func (refs References) Hide(err error) error {
	if err == nil {
		return nil
	}
	if message := refs.hide(err.Error()); message != err.Error() {
		return errors.New(message)
	}
	return err
}

var secretKey = regexp.MustCompile(`(?i)pass|pw|secret|token|credential|key$`)

// Written returns a setting's value as it was written, if that has references, and whether the key of one of them
// suggests a secret.
func (refs References) Written(name string) (written string, secret bool) {
	written = refs[name].written
	return written, slices.ContainsFunc(referenceForm.FindAllStringSubmatch(written, -1), func(m []string) bool {
		return secretKey.MatchString(m[3])
	})
}
