// Package fuzz holds the fuzz targets of the decoders and of recovery. It has nothing to import; `make fuzz` runs it.
package fuzz
