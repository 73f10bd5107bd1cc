// Command compare is short for bench/run compare.
package main

import (
	"os"

	"sekali/bench/internal/compare"
	"sekali/bench/internal/suite"
)

func main() { suite.Main(compare.Run, os.Args[1:]) }
