package load

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const volumeShare = "of the volume's MB/s"

// volume is a cloud volume, as bench/volume imitates it.
type volume struct {
	fileSystem            string
	megabytes, operations float64 // a second
	latency               time.Duration
}

func heavyOn(name string, v volume) row {
	title := fmt.Sprintf("heavy load, 64 partitions, %s on %g MB/s and %g operations",
		v.fileSystem, v.megabytes, v.operations)
	return row{name: "volume-" + name, title: title, nodes: 1, sides: []string{release, ours}, partitions: 64,
		volume: &v, measure: run.heavy}
}

// share is the part of the volume's rate that so many bytes a second are.
func (v *volume) share(bytes float64) float64 {
	return bytes * float64(*slowdown) / (v.megabytes * 1e6)
}

// mount returns the root of an empty file system on a new volume.
func (v *volume) mount() (dir string, unmount func() error, _ error) {
	dir, err := os.MkdirTemp(opt.Dir, "sekali-volume-")
	if err != nil {
		return "", nil, err
	}

	server := exec.Command("go", "run", "./bench/volume", "-fs", v.fileSystem,
		"-mbs", fmt.Sprint(v.megabytes/float64(*slowdown)),
		"-iops", fmt.Sprint(v.operations/float64(*slowdown)),
		"-latency", fmt.Sprint(v.latency*time.Duration(*slowdown)), dir)
	server.Stderr = os.Stderr
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // after Ctrl-C it must outlive the brokers
	input, inErr := server.StdinPipe()
	output, outErr := server.StdoutPipe()
	if err := errors.Join(inErr, outErr, server.Start()); err != nil {
		return "", nil, errors.Join(err, os.Remove(dir))
	}

	unmount = func() error { return errors.Join(input.Close(), server.Wait(), os.Remove(dir)) }
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		return "", nil, errors.Join(errors.New("the volume was not mounted"), unmount())
	}
	return dir, unmount, nil
}
