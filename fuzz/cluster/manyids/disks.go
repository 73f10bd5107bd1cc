package main

import (
	"errors"
	"os"

	"sekali/internal/localcluster"
)

// disks are the nodes' file systems.
type disks struct {
	size    int64
	volumes map[int32]*localcluster.Volume // by node
}

func image(n *localcluster.Node) string { return n.Dir + ".img" }

// under gives each node of a program its disk before it first starts.
func (d disks) under(program localcluster.Program) localcluster.Program {
	return func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		if err := d.mount(n); err != nil {
			return nil, err
		}
		return program(c, n)
	}
}

func (d disks) mount(n *localcluster.Node) error {
	volume, err := localcluster.MountVolumeOf(d.size, "ext4", image(n), n.Dir)
	if err == nil {
		d.volumes[n.ID] = volume
	}
	return err
}

// cutPower ends every disk before any process, whose exit could still write something out.
func (d disks) cutPower(victims []*localcluster.Node) error {
	err := each(victims, func(n *localcluster.Node) error { return localcluster.CutPower(n.Dir) })
	return errors.Join(err, each(victims, func(n *localcluster.Node) error {
		return errors.Join(n.PowerOff(), d.volumes[n.ID].Remount())
	}))
}

func (d disks) replace(victims []*localcluster.Node) error {
	return each(victims, func(n *localcluster.Node) error {
		if err := errors.Join(n.PowerOff(), d.volumes[n.ID].Unmount()); err != nil {
			return err
		}
		delete(d.volumes, n.ID)
		return errors.Join(os.Remove(image(n)), d.mount(n))
	})
}

// unmount needs all nodes down.
func (d disks) unmount() (err error) {
	for _, volume := range d.volumes {
		err = errors.Join(err, localcluster.RemoveReceipts(volume.Dir), volume.Unmount())
	}
	return err
}
