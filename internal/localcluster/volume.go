package localcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// VolumeSize is the size of a Volume, and the least that mkfs.xfs takes.
const VolumeSize = 300 << 20

// Volume is a small file system on a loop device. It needs root.
type Volume struct {
	Dir    string // where it is mounted
	image  string
	frozen bool
}

// MountVolume makes a file system of a kind, such as ext4, in the new file image, and mounts it on dir.
func MountVolume(kind, image, dir string) (*Volume, error) {
	return MountVolumeOf(VolumeSize, kind, image, dir)
}

// MountVolumeOf is MountVolume with another size. The image takes only the space that has been written.
func MountVolumeOf(size int64, kind, image, dir string) (*Volume, error) {
	err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, size))
	if err != nil {
		return nil, err
	}

	options := []string{"-q"}
	if kind == "ext4" {
		options = append(options, "-m0", "-b4096")
	}
	if err := runTool("mkfs."+kind, append(options, image)...); err != nil {
		return nil, err
	}
	if err := runTool("mount", "-o", "loop", image, dir); err != nil {
		return nil, err
	}
	return &Volume{Dir: dir, image: image}, nil
}

// Remount is the boot after CutPower: the file system replays its log. It needs a volume that no process uses.
func (v *Volume) Remount() error {
	if err := v.Unmount(); err != nil {
		return err
	}
	return runTool("mount", "-o", "loop", v.image, v.Dir)
}

// Freeze makes every write hang until Thaw. A process that waits in such a write cannot be killed.
func (v *Volume) Freeze() error {
	err := runTool("fsfreeze", "--freeze", v.Dir)
	if err == nil {
		v.frozen = true
	}
	return err
}

// Thaw does nothing unless the volume is frozen.
func (v *Volume) Thaw() error {
	if !v.frozen {
		return nil
	}
	v.frozen = false
	return runTool("fsfreeze", "--unfreeze", v.Dir)
}

// Unmount needs a volume that no process uses.
func (v *Volume) Unmount() error { return errors.Join(v.Thaw(), runTool("umount", v.Dir)) }

func runTool(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w\n%s", name, args, err, out)
	}
	return nil
}
