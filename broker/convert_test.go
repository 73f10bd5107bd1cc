package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"reflect"
	"testing"

	"sekali/internal/broker"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
)

// leaves gives the exported fields of a Config of either package by name, and those of its HTTP.
func leaves(config any) map[string]reflect.Value {
	all := map[string]reflect.Value{}
	v := reflect.ValueOf(config).Elem()
	for prefix, s := range map[string]reflect.Value{"": v, "HTTP.": v.FieldByName("HTTP")} {
		for f, value := range s.Fields() {
			if f.IsExported() && f.Name != "HTTP" {
				all[prefix+f.Name] = value
			}
		}
	}
	return all
}

// fill gives v some value that is not zero.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Interface:
		if clk := reflect.ValueOf(clock.Real()); clk.Type().Implements(v.Type()) {
			v.Set(clk)
		}
	case reflect.Struct:
		for i := 0; v.IsZero(); i++ {
			if v.Field(i).CanSet() {
				fill(v.Field(i))
			}
		}
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

func TestEveryFieldIsConverted(t *testing.T) {
	if public, in := len(leaves(&Config{})), len(leaves(&broker.Config{})); public != in {
		t.Errorf("Config has %d fields here and %d in the implementation", public, in)
	}
	for name := range leaves(&broker.Config{}) {
		var c Config
		field, ok := leaves(&c)[name]
		if !ok {
			t.Errorf("Config lacks %s", name)
			continue
		}
		fill(field)
		in := c.internal()
		for other, value := range leaves(&in) {
			if value.IsZero() == (other == name) {
				t.Errorf("with only %s set, %s becomes %v", name, other, value)
			}
		}
		if back := publicConfig(in); !reflect.DeepEqual(back, c) {
			t.Errorf("%s does not come back", name)
		}
	}
}

func TestSetAndFieldsAgree(t *testing.T) {
	c := Defaults()
	c.NumPartitions = 7
	before := c
	if err := errors.Join(c.Set("broker.rack", "r1"), c.Set("listeners", "PLAINTEXT://127.0.0.1:1")); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(c.Get("broker.rack"), c.Get("num.partitions"), c.Listeners[0].Addr); got != "r17127.0.0.1:1" {
		t.Errorf("rack, partitions and listener are %s", got)
	}
	if before.Get("broker.rack") != "" || before.Listeners[0].Addr != "127.0.0.1:9092" {
		t.Errorf("Set changed a copy: %+v", before)
	}
	first := &c.Listeners[0]
	if err := c.Set("num.partitions", "8"); err != nil || first != &c.Listeners[0] {
		t.Errorf("%v, or another setting replaced the listeners", err)
	}
}

func TestErrorsMatchSettingError(t *testing.T) {
	c := Defaults()
	c.Store.Dir, c.Admin, c.Listeners, c.Log = t.TempDir(), "", nil, slog.New(slog.DiscardHandler)
	const name = "group.max.session.timeout.ms"
	set := c.Set(name, "none")
	if reflect.TypeOf(set) != reflect.TypeFor[*SettingError]() {
		t.Errorf("Set returns a %T", set)
	}
	c.Groups.SessionMaxMs = 1
	_, open := Open(t.Context(), c)
	inner := fmt.Errorf("%w: %w", fs.ErrInvalid, &settings.SettingError{Name: name})
	wrapped := publicError(inner)
	if !errors.Is(wrapped, fs.ErrInvalid) || wrapped.Error() != inner.Error() {
		t.Errorf("%q became %q", inner, wrapped)
	}
	for _, err := range []error{set, open, wrapped} {
		if e, ok := errors.AsType[*SettingError](err); !ok || e.Name != name {
			t.Errorf("%v does not match a *SettingError of %s", err, name)
		}
	}
}
