package vfs

import "strconv"

// FreeName returns the first of name, name.1, name.2 and so on that does not exist. A file that is kept for the
// operator may hold last copies, so a later one must not replace it.
func FreeName(fsys FS, name string) (string, error) {
	free := name
	for n := 1; ; n++ {
		if taken, err := Exists(fsys, free); err != nil || !taken {
			return free, err
		}
		free = name + "." + strconv.Itoa(n)
	}
}
