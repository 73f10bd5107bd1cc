package main

import _ "sekali/debugroutes" // gives metrics and profiles to the node of root.go
