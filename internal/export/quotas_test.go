package export

import (
	"encoding/binary"
	"math"
	"reflect"
	"testing"

	"sekali/internal/access/quota"
	"sekali/internal/clock"
	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/vfs"
	"sekali/meta"
)

func TestMissingQuotas(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
	must(err)
	defer func() { must(closer.Close()) }()
	own, err := quota.Open(t.Context(), m, func(*quota.Table) {})
	must(err)
	var changes []quota.Change
	for _, user := range []string{"differs", "has", "lacks"} {
		changes = append(changes, quota.Change{Entry: quota.Entry{
			Entity: quota.Entity{User: quota.Name{Given: true, Text: user}}, Values: quota.Values{quota.Fetch: 5}}})
	}
	must(own.Apply(t.Context(), changes, false))

	fs := vfs.NewMem()
	set := func(user string, value float64) []byte {
		return kt.Record(14, []byte{2}, kt.Text("user"), kt.Text(user), []byte{0}, kt.Text("consumer_byte_rate"),
			binary.BigEndian.AppendUint64(nil, math.Float64bits(value)), []byte{0})
	}
	kt.Log(t, fs, "/kafka", "00000000000000000000.log", 0, set("has", 5), set("differs", 6))
	values := map[string]float64{"consumer_byte_rate": 5}
	want := []Quota{{map[string]*string{"user": new("differs")}, values},
		{map[string]*string{"user": new("lacks")}, values}}
	if got := missingQuotas(&source{quotas: own.Table()}, &target{fs: fs, dir: "/kafka"}); !reflect.DeepEqual(got, want) {
		t.Errorf("missing %v, want %v", got, want)
	}
}
