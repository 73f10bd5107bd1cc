package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"path"
	"strings"
	"time"

	"github.com/schollz/progressbar/v3"

	"sekali/internal/blob"
	"sekali/internal/cli/config"
	"sekali/internal/cluster/metacheck"
	"sekali/internal/fsck"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// checkCmd verifies the data directory of a stopped daemon: every checksum, offset, sequence, index and checkpoint. It
// changes nothing, unless --repair is given and confirmed.
type checkCmd struct {
	Dir    string   `arg:"" name:"dir" help:"Data directory of a stopped broker."`
	Only   []string `name:"only" placeholder:"TOPIC-N" help:"Look at this partition alone; may be repeated."`
	Config string   `name:"config" placeholder:"FILE" help:"${check_config}"`
	Set    []string `name:"set" sep:"none" placeholder:"NAME=VALUE" help:"One setting, over the file; may be repeated."`
	Repair bool     `name:"repair" help:"${check_repair}"`
	Yes    bool     `name:"yes" short:"y" help:"Repair without asking."`
	JSON   bool     `name:"json" help:"JSON instead of a table."`

	Tier       bool `name:"tier" help:"Also read every object of the tiered topics from the bucket."`
	AcceptLoss bool `name:"accept-data-loss" help:"Repair tiered topics although the bucket lacks their records."`
	KafkaEnv   bool `name:"kafka-env" help:"Also read KAFKA_* variables, as the broker does with this flag."`
}

// Run checks the directory. Its exit codes are 0 clean, 1 damage, 2 could not run.
func (c *checkCmd) Run(io streams) error {
	code, err := c.run(io)
	if err != nil {
		fmt.Fprintln(io.err, "sekali: check:", err)
		code = exitUsage
	}
	if code == exitOK {
		return nil
	}
	return exitError{code}
}

func (c *checkCmd) run(s streams) (code int, err error) {
	conf, err := c.settings()
	if err != nil {
		return 0, err
	}
	fs := vfs.OS()
	st, err := fs.Stat(c.Dir)
	if err != nil {
		return 0, err
	}
	if !st.IsDir {
		return 0, fmt.Errorf("%s is no directory; sekali dump shows a file", c.Dir)
	}
	if c.Repair {
		if err := refuseBackup(fs, c.Dir); err != nil {
			return 0, err
		}
	}
	hold, err := holdDir(fs, c.Dir, c.Repair)
	if err != nil {
		return 0, err
	}
	defer hold.Close()
	bar := newMeter(s.err, "checking")
	o := fsck.Options{FS: fs, Dir: c.Dir, Config: conf.Config, Only: c.Only, Begin: bar.begin, Read: bar.add, End: bar.end}
	o.Quorum = func(dir string) error {
		_, err := metacheck.Inspect(dir)
		return err
	}
	o.AcceptLoss = c.AcceptLoss
	o.ReadBucket, o.OpenBucket = c.Tier, func() (blob.Store, error) { return openBucket(conf, "") }
	rep, err := fsck.Check(o)
	if err != nil {
		return 0, err
	}
	say := s.out
	if c.JSON {
		say, err = s.err, printJSON(s.out, rep)
	} else {
		err = rep.Print(s.out)
	}
	clean := rep.Damage == 0
	if err == nil && c.Repair {
		clean, err = fsck.Repair(o, rep, say, func() bool { return c.Yes || confirmed(s.in, say) })
	}
	if !clean {
		code = exitFailed
	}
	return code, err
}

// settings are those of the daemon, as far as its files and the command line tell: defaults of topic settings, and when
// producers are forgotten.
func (c *checkCmd) settings() (*config.Resolved, error) {
	file, err := config.File(c.Config)
	if err != nil {
		return nil, err
	}
	env, _ := config.Env(os.Environ())
	set, err := pairs(c.Set)
	if err != nil {
		return nil, fmt.Errorf("--set: %w", err)
	}
	own := []config.Layer{env, {Source: "--set", Values: set}}
	return config.Resolve(append(config.WithKafkaEnv(file, os.Environ(), c.KafkaEnv, own...), own...)...)
}

// confirmed asks for a yes on the input; the end of the input is a no.
func confirmed(in io.Reader, out io.Writer) bool {
	fmt.Fprint(out, "\nDo all of this? Type yes: ")
	line, _ := bufio.NewReader(in).ReadString('\n')
	return strings.EqualFold(strings.TrimSpace(line), "yes")
}

// holdDir keeps a daemon from starting on the directory meanwhile, and refuses one that runs. Shared, it takes the lock
// of the file that is there and changes nothing; where there is none, no daemon has been here. Exclusive is for a
// repair.
func holdDir(fs vfs.FS, dir string, exclusive bool) (io.Closer, error) {
	name := path.Join(dir, store.LockFile)
	if exclusive {
		l, err := fs.LockFile(name)
		return l, inUse(dir, err)
	}
	l, err := vfs.LockShared(name)
	if errors.Is(err, iofs.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	return l, inUse(dir, err)
}

// refuseBackup keeps a command that writes out of a backup; it comes before the lock, which is a file too.
func refuseBackup(fs vfs.FS, dir string) error {
	there, err := vfs.Exists(fs, path.Join(dir, store.ManifestFile))
	if err != nil || !there {
		return err
	}
	return fmt.Errorf("%s is a backup (it holds %s), and could not be restored once it was changed; restore it first: "+
		"sekali restore %s DIR, then run this command on DIR; if it is what an unfinished restore has left, restore the "+
		"backup again into another directory", dir, store.ManifestFile, dir)
}

func inUse(dir string, err error) error {
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("the data directory %s is in use, stop the daemon first: %w", dir, err)
	}
	return err
}

// meter shows progress on a terminal, in bytes. A nil one shows nothing. Any goroutine may add.
type meter struct {
	bar  *progressbar.ProgressBar
	w    io.Writer
	what string
}

// newMeter is nil unless w is a terminal. what is the work.
func newMeter(w io.Writer, what string) *meter {
	f, ok := fileOf(w)
	if !ok {
		return nil
	}
	if st, err := f.Stat(); err != nil || st.Mode()&os.ModeCharDevice == 0 {
		return nil
	}
	return &meter{w: w, what: what}
}

func (m *meter) begin(total int64) {
	if m != nil {
		m.bar = progressbar.NewOptions64(total, progressbar.OptionSetWriter(m.w), progressbar.OptionShowBytes(true),
			progressbar.OptionSetDescription(m.what), progressbar.OptionThrottle(100*time.Millisecond),
			progressbar.OptionClearOnFinish(), progressbar.OptionSetWidth(30))
	}
}

func (m *meter) add(n int64) {
	if m != nil {
		_ = m.bar.Add64(n) // it only draws
	}
}

func (m *meter) end() {
	if m != nil && m.bar != nil {
		_ = m.bar.Finish()
	}
}
