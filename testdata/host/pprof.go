package main

import _ "net/http/pprof" // registers the same routes as package broker
