package settings

import "sekali/internal/vfs"

// Anchor ties the relative paths of all settings to the present working directory, so that they do not follow a later
// os.Chdir. That includes the paths of changes at run time. Only the first call counts.
func (c *Config) Anchor() error {
	var err error
	if c.workDir == "" {
		c.workDir, err = vfs.CurrentWorkDir()
	}

	c.Store.Dir, c.Socket = c.Path(c.Store.Dir), c.Path(c.Socket)
	return err
}

// Path returns the file that the value of a setting names. The settings themselves keep the text that they were given.
func (c *Config) Path(value string) string { return c.workDir.Resolve(value) }
