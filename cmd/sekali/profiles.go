package main

import _ "net/http/pprof" // the admin port serves its handlers, which can also profile a difference
