package export

import (
	"reflect"
	"testing"

	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/vfs"
)

func TestMissingGroupSettings(t *testing.T) {
	const session = "consumer.session.timeout.ms"
	m := vfs.NewMem()
	set := func(id, value string) []byte {
		return kt.Record(4, []byte{32}, kt.Text(id), kt.Text(session), kt.Text(value))
	}
	kt.Log(t, m, "/kafka", "00000000000000000000.log", 0, set("has", "50000"), set("differs", "55000"))
	own := map[string]string{session: "50000"}
	src := &source{groups: map[string]map[string]string{"has": own, "differs": own, "lacks": own}}
	got := missingGroupSettings(src, &target{fs: m, dir: "/kafka"})
	if want := (map[string]map[string]string{"differs": own, "lacks": own}); !reflect.DeepEqual(got, want) {
		t.Errorf("missing %v, want %v", got, want)
	}
}
