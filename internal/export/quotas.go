package export

import (
	"maps"
	"reflect"
	"slices"

	"sekali/internal/kraft"
)

// Quota is client quotas of one entity.
type Quota struct {
	Entity map[string]*string `json:"entity"` // by type: user, client-id or ip; nil is the default
	Values map[string]float64 `json:"quotas"`
}

// missingQuotas lists the quotas that the source has and Kafka has not. Where Kafka's metadata cannot be read, those
// are all of them.
func missingQuotas(src *source, dst *target) (missing []Quota) {
	if len(src.quotas.Entries()) == 0 {
		return nil
	}

	var inKafka []kraft.Quota
	if k, err := kraft.Read(dst.fs, dst.dir, nodeOf(dst.fs, dst.dir)); err == nil && k != nil {
		inKafka = k.Quotas()
	}

	for _, e := range src.quotas.Entries() {
		q := Quota{Entity: map[string]*string{}, Values: e.Values.Named()}
		for _, p := range e.Entity.Parts() {
			q.Entity[p.Type] = p.Name
		}
		if i := slices.IndexFunc(inKafka, func(k kraft.Quota) bool { return reflect.DeepEqual(k.Entity, q.Entity) }); i >= 0 {
			maps.DeleteFunc(q.Values, func(name string, value float64) bool { return inKafka[i].Values[name] == value })
		}
		if len(q.Values) > 0 {
			missing = append(missing, q)
		}
	}
	return missing
}
