package proc

import "os"

// Arguments is the command line of this process.
func Arguments() []string { return os.Args }
