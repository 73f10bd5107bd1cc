package main

import _ "expvar"
