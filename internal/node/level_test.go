package node

import (
	"testing"
	"testing/synctest"

	"sekali/internal/feature"
)

func TestADirectoryWithRunsIsNotHeldBelowTheirLevel(t *testing.T) {
	withLone(t, func(l *lone) {
		l.levelMax = 6
		for _, want := range []int{6, 7} {
			n := l.openCurrent(l.meta)
			<-n.Ready()
			synctest.Wait()
			if got := n.View().Node(1).LevelMax(); got != want {
				t.Errorf("the node allows level %d, want %d", got, want)
			}

			must(t, n.store.UseFeature(feature.IDRuns))
			must(t, n.Close(t.Context()))
		}
	})
}
