// Package leave, when it is linked, keeps the profiles off the default mux of net/http.
//
// Of the packages whose imports are initialised, Go initialises the first by import path. This one waits for nothing,
// so it comes before sekali/wire and thus before package broker. It must import nothing else.
package leave

import "sekali/internal/defaultmux"

func init() { defaultmux.Leave = true }
