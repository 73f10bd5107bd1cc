// Package bench holds the benchmarks of each layer, each beside a baseline measured in the same run. It has nothing to
// import; `make bench` runs it.
package bench
