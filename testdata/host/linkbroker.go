package main

import _ "sekali/broker" // gives metrics and profiles to the node of root.go
