package tier

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

func TestEmptyManifestsPushOutNoBackup(t *testing.T) {
	var c census
	for i, size := range []int64{90, 90, 90, 0, 0} {
		c.listed = append(c.listed, blob.Object{Name: fmt.Sprintf("backups/7-%d/sekali.backup", i+1), Size: size})
	}
	if got, want := fmt.Sprint(c.keptBackups()), "[7-2 7-3 7-5]"; got != want {
		t.Errorf("kept %s, want %s", got, want)
	}
}

// listedAs is a bucket whose partitions seem to have these objects, in this order.
type listedAs struct {
	blob.Store
	objects []blob.Object
	visited int
}

func (b *listedAs) Walk(_ context.Context, _ string, visit func(blob.Object) error) (err error) {
	for i := 0; i < len(b.objects) && err == nil; i++ {
		err = visit(b.objects[i])
		b.visited++
	}
	return err
}

func TestTheSweepJudgesALongListingPieceByPiece(t *testing.T) {
	const partitions, segments = 5, objectsPerReading / 4
	b := &listedAs{Store: blob.NewDir(vfs.NewMem(), "/bucket")}
	tier := New(newCluster(t, b))
	_, err := tier.Check(t.Context())
	succeeds(t, err)
	var dead []string
	for p := range int32(partitions) {
		m := tierformat.Manifest{ID: tierformat.ID{Partition: p}, End: segments}
		for from := range m.End {
			o := tierformat.Object{From: from, Next: from + 1}
			m.Objects = append(m.Objects, o)
			b.objects = append(b.objects, blob.Object{Name: o.Index(m.ID)}, blob.Object{Name: o.Log(m.ID)})
		}
		k, encoded := tierformat.Key{}.Publish(m)
		succeeds(t, blob.PutBytes(t.Context(), b, k.Manifest, encoded))
		_, err := tier.c.Meta.Txn(t.Context(), nil, []meta.Op{{Key: m.ID.Key(), Value: k.From(1).Encode()}})
		succeeds(t, err)
		dead = append(dead, m.Objects[0].Index(m.ID), m.Objects[0].Log(m.ID))
	}
	var readings []int
	tier.c.Topics = func(*meta.State) (map[[16]byte]bool, error) {
		readings = append(readings, b.visited)
		return map[[16]byte]bool{{}: true}, nil
	}
	finds := func(dead []string, missing int) {
		t.Helper()
		c, err := tier.takeCensus(t.Context())
		succeeds(t, err)
		if slices.Sort(c.dead); !slices.Equal(c.dead, dead) || c.missingObjects() != missing {
			t.Errorf("%d are missing, and dead are %v", c.missingObjects(), c.dead)
		}
	}
	if finds(dead, 0); !slices.Equal(readings, []int{objectsPerReading, 2 * objectsPerReading, len(b.objects)}) {
		t.Errorf("the metadata was read after %v objects", readings)
	}
	b.objects = slices.Concat(b.objects[10:], b.objects[:10]) // the first partition comes in two parts
	finds(dead, 0)
	b.objects = b.objects[1:]
	finds(dead[2:], 1)
	b.objects = nil
	finds(nil, partitions*(segments-1))
}

// Before its first upload, a restored partition that has lost its key looks like one that the restore has given up.
func TestABackupKeepsTheRecordsOfAKeyThatIsLostRightAfterARestore(t *testing.T) {
	bucket := blob.NewDir(vfs.NewMem(), "/bucket")
	restore := func() *Tier {
		c := newCluster(t, bucket)
		c.ClusterID = "production"
		_, err := c.Meta.Txn(t.Context(), nil, []meta.Op{Disown(&meta.State{}, true)})
		succeeds(t, err)

		tier := New(c)
		succeeds(t, tier.TakeOver(t.Context()))
		return tier
	}
	restore()

	restored := tierformat.Object{From: 0, Next: 1, Seq: 1}
	givenUp := tierformat.Object{From: 1, Next: 2, Seq: 2}
	m := tierformat.Manifest{End: 1, Objects: []tierformat.Object{restored}}
	k, encoded := tierformat.Key{Seq: 1}.Publish(m)

	for name, content := range map[string][]byte{
		restored.Log(m.ID):                                     {1},
		restored.Index(m.ID):                                   {1},
		givenUp.Log(m.ID):                                      {1},
		"backups/1-1/" + store.ManifestFile:                    {1},
		"backups/1-1/" + store.ManifestsDir + "/" + k.Manifest: encoded,
	} {
		succeeds(t, blob.PutBytes(t.Context(), bucket, name, content))
	}

	c, err := restore().takeCensus(t.Context())
	succeeds(t, err)
	if want := []string{givenUp.Log(m.ID)}; !slices.Equal(c.dead, want) {
		t.Errorf("dead are %v, want %v", c.dead, want)
	}
}
