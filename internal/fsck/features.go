package fsck

import (
	"fmt"

	"sekali/internal/storage/store"
)

// features checks the list of features of a directory of format 2, and calls mend if it is missing or damaged.
func (k *checker) features(mend func()) error {
	b, _, err := k.read(store.FeaturesFile)
	if err != nil {
		return err
	}

	unknown, err := store.UnknownFeatures(b)
	if len(unknown) > 0 {
		return fmt.Errorf("%s uses the features %q, which this program does not know: use a newer one", k.dir, unknown)
	}
	if err != nil {
		k.damage(store.FeaturesFile, 0, ruleFormat, "it is missing or damaged", "write it anew: "+k.repairCommand())
		mend()
	}
	return nil
}

func (k *checker) mendFeatures() {
	k.mend(fmt.Sprintf("write %s and %s anew", store.FormatFile, store.FeaturesFile), store.MendFormat)
}
