package main

import _ "net/http/pprof" // the admin port serves its handlers, and so its index page
