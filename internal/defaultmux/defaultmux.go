// Package defaultmux tells package broker whether to put the profiles on the default mux of net/http. Programs that
// import broker rely on those routes; a program that imports the Go API must not get them.
package defaultmux

// Leave is true if the mux is to be left alone. It is set before package broker is initialised, or never.
var Leave bool
