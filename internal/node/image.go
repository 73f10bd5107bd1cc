package node

import (
	"context"

	"sekali/internal/tier/tierbackup"
)

// Image is the files of a single node's data directory, to be copied while the node serves.
type Image = tierbackup.Image

// Image takes an image of the directory, or on a cluster node of the whole cluster. ctx ends the waits for other nodes,
// also those of Files.
func (n *Node) Image(ctx context.Context) (Image, error) {
	if n.tier != nil {
		return n.tier.Backups().Image(ctx)
	}
	return n.localImage(ctx, false)
}

// localImage is what the disks have of an Image, as tierbackup.Config.Image describes it.
func (n *Node) localImage(ctx context.Context, toTier bool) (Image, error) {
	if n.member != nil {
		image, err := n.member.images.Take(ctx, toTier)
		if err != nil {
			return nil, err
		}
		return image, nil
	}

	release := n.Trims.Hold() // the store reads the log starts of tiered partitions after its images
	defer release()
	image, err := n.store.Image()
	if err != nil {
		return nil, err
	}

	if toTier {
		image.OmitWindows()
	}
	return image, nil
}

// HoldsJournals reports whether a backup of the cluster needs the journals of mirrors to stand still.
func (n *Node) HoldsJournals() bool { return n.member != nil && n.member.images.HoldsJournals() }
