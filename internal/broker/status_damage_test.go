package broker

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cluster/status"
	"sekali/internal/front"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
	"sekali/segment"
)

// rotten is a single node whose partition t-0 has four segments of two records each. A consumer has met damage in the
// second and the third segment. The scrub, which begins after a minute, has no part in the tests.
type rotten struct {
	*node
	disk *vfs.Mem
}

const damageList = "/data/" + checkpoint.DamageFile

func startRotten(t *testing.T) *rotten {
	r := &rotten{disk: vfs.NewMem()}
	r.start(t)
	r.topic("t", 1, map[string]string{"internal.segment.bytes": "1500"})
	for range 4 {
		put(t, r.dial(), "t", 2, 500)
	}
	r.stop()

	r.flip(2)
	r.flip(4)
	r.start(t)
	synctest.Wait() // the list has had its first round, and so is next stored in five seconds
	for _, offset := range []int64{2, 4} {
		if code := fetched(t, r.dial(), rawclient.Fetch(12, "t", 0, offset)).ErrorCode; code != kerr.KafkaStorageError.Code {
			t.Fatalf("a fetch of the damaged offset %d has the code %d", offset, code)
		}
	}
	return r
}

func (r *rotten) start(t *testing.T) { r.node = start(t, func(c *Config) { c.Store.FS = r.disk }) }

// flip damages the segment with a base offset, or restores it.
func (r *rotten) flip(base int64) {
	r.t.Helper()
	f, err := r.disk.OpenFile("/data/t-0/"+segment.Name(base, segment.LogSuffix), os.O_RDWR, 0)
	if err != nil {
		r.t.Fatal(err)
	}

	b := make([]byte, 1)
	if _, err = f.ReadAt(b, 200); err == nil {
		b[0] ^= 1
		_, err = f.WriteAt(b, 200)
	}
	if err != nil || f.Datasync() != nil || f.Close() != nil {
		r.t.Fatal(err)
	}
}

// wantFinding expects the damage with this text as the only finding, or with an empty text none.
func (r *rotten) wantFinding(text string) {
	r.t.Helper()
	synctest.Wait()

	var got []string
	for _, f := range r.openFindings() {
		got = append(got, f.Partition+": "+f.Text)
		if f.Kind != status.KindDamaged || !strings.HasSuffix(f.Help, "sekali check --repair /data") ||
			!strings.Contains(f.Help, "if the topic was never compacted, restore") {
			r.t.Errorf("finding: %+v", f)
		}
	}
	if strings.Join(got, "\n") != text {
		r.t.Fatalf("the findings are %q, want %q", got, text)
	}
}

func (r *rotten) wantList(want bool) {
	r.t.Helper()
	time.Sleep(6 * time.Second)
	if got, err := vfs.Exists(r.disk, damageList); err != nil || got != want {
		r.t.Fatalf("the list exists: %v, %v", got, err)
	}
}

const (
	bothDamaged   = "t-0: offsets 2 to 3 are damaged and not served; the partition has one more damaged range"
	secondDamaged = "t-0: offsets 4 to 5 are damaged and not served"
)

func TestASingleNodeReportsDamageUntilAllOfItIsRestored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startRotten(t)
		r.wantFinding(bothDamaged)

		for range 3 {
			r.stop()
			r.start(t)
			if len(r.openFindings()) != 1 {
				t.Fatalf("right after the start, the findings are %+v", r.openFindings())
			}
		}
		r.wantFinding(bothDamaged)

		r.stop()
		r.flip(2)
		r.start(t)
		r.wantFinding(secondDamaged)

		r.stop()
		r.flip(4)
		r.start(t)
		r.wantFinding("")
		r.wantList(false)
	})
}

// The node has served the batch before, and so has no doubt of it until a consumer keeps asking.
func TestASingleNodeVerifiesABatchThatIsFetchedAgainAndAgain(t *testing.T) {
	for name, base := range map[string]int64{"sealed": 0, "active": 2} {
		runInBubble(t, name, func(t *testing.T) {
			r := &rotten{disk: vfs.NewMem()}
			r.start(t)
			r.topic("t", 1, map[string]string{"internal.segment.bytes": "1500"})
			put(t, r.dial(), "t", 2, 500)
			put(t, r.dial(), "t", 2, 500)
			r.stop()

			r.start(t)
			fetch := func() int16 { return fetched(t, r.dial(), rawclient.Fetch(12, "t", 0, base)).ErrorCode }
			first := fetch()
			r.flip(base)
			if second, third := fetch(), fetch(); first != 0 || second != 0 || third != kerr.KafkaStorageError.Code {
				t.Fatalf("the fetches have the codes %d, %d and %d", first, second, third)
			}
			r.wantFinding(fmt.Sprintf("t-0: offsets %d to %d are damaged and not served", base, base+1))
			put(t, r.dial(), "t", 2, 10)
		})
	}
}

func TestASingleNodeRemembersDamageAfterAPowerCut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startRotten(t)
		r.wantList(true)

		before := &adminNode{node: r.node}
		r.disk = r.disk.Crash(vfs.CrashPlan{})
		before.abandon()

		r.start(t)
		r.wantFinding(bothDamaged)
	})
}

func TestASingleNodeForgetsDamageThatIsDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startRotten(t)
		r.wantList(true)

		frontWant(t, "trim", r.Front().As(front.Owner).Trim(t.Context(), front.Position{Topic: "t", Offset: 4}), nil)
		r.wantFinding(secondDamaged)

		r.deleteTopic("t")
		r.topic("t", 1, nil)
		r.wantFinding("")
		r.wantList(false)
	})
}

func TestAListOfDamageThatCannotBeStoredIsTriedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startRotten(t)
		defer r.disk.FailSync(checkpoint.DamageFile+"*", 1, os.ErrInvalid)()

		r.wantList(false)
		r.wantFinding(bothDamaged)
		r.wantList(true)
	})
}

func TestAListOfDamageOutlastsAFailedRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startRotten(t)
		r.stop()

		failing := &unreadableFile{FS: r.disk, name: damageList}
		r.node = start(t, func(c *Config) { c.Store.FS = failing })
		r.stop()

		r.start(t)
		r.wantFinding(bothDamaged)
	})
}

type unreadableFile struct {
	vfs.FS
	name string
}

func (u *unreadableFile) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	if name == u.name {
		return nil, syscall.EIO
	}
	return u.FS.OpenFile(name, flag, perm)
}

func TestASingleNodeStartsWithAnyListOfDamage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startRotten(t)
		id := r.store.Catalog().ByName["t"].ID.String()
		entry := func(fields string) string { return `[{"topic":"t","topic_id":"` + id + `",` + fields + `}]` }

		for _, content := range []string{
			"", "[", "null", "[]", "{}", "[null]", "\x00\x00", entry(`"first":"2"`), entry(`"partition":-1,"next":9`),
			entry(`"partition":7,"next":9`), entry(`"first":-5,"next":1`), entry(`"first":99,"next":100`),
		} {
			r.stop()
			if err := vfs.WriteFileAtomic(r.disk, "/data", checkpoint.DamageFile, []byte(content)); err != nil {
				t.Fatal(err)
			}

			r.start(t)
			r.wantFinding("")
			if there, _ := vfs.Exists(r.disk, damageList); there {
				t.Errorf("the list %q stays", content)
			}
		}
	})
}
