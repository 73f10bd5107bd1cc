package localcluster

import (
	"errors"
	"os"
)

// Disks are the nodes' file systems, each an ext4 on a loop device. They need root.
type Disks struct {
	size    int64
	volumes map[int32]*Volume // by node
}

// NewDisks returns Disks of so many bytes each.
func NewDisks(size int64) Disks { return Disks{size, map[int32]*Volume{}} }

// Each calls do for all nodes, also after an error.
func Each(nodes []*Node, do func(*Node) error) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, do(n))
	}
	return err
}

func imageOf(n *Node) string { return n.Dir + ".img" }

// Under gives each node of a program its disk before it first starts.
func (d Disks) Under(program Program) Program {
	return func(c *Cluster, n *Node) ([]string, error) {
		if err := d.mount(n); err != nil {
			return nil, err
		}
		return program(c, n)
	}
}

func (d Disks) mount(n *Node) error {
	volume, err := MountVolumeOf(d.size, "ext4", imageOf(n), n.Dir)
	if err == nil {
		d.volumes[n.ID] = volume
	}
	return err
}

// CutPower ends every disk before any process, whose exit could still write something out. The nodes are paused.
func (d Disks) CutPower(victims []*Node) error {
	err := Each(victims, func(n *Node) error { return CutPower(n.Dir) })
	return errors.Join(err, Each(victims, func(n *Node) error {
		return errors.Join(n.PowerOff(), d.volumes[n.ID].Remount())
	}))
}

// Replace kills the nodes and gives them empty disks.
func (d Disks) Replace(victims []*Node) error {
	return Each(victims, func(n *Node) error {
		if err := errors.Join(n.PowerOff(), d.volumes[n.ID].Unmount()); err != nil {
			return err
		}
		delete(d.volumes, n.ID)
		return errors.Join(os.Remove(imageOf(n)), d.mount(n))
	})
}

// Unmount needs all nodes down.
func (d Disks) Unmount() (err error) {
	for _, volume := range d.volumes {
		err = errors.Join(err, RemoveReceipts(volume.Dir), volume.Unmount())
	}
	return err
}
