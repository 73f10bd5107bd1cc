package sekali

// NewDB lets tests run a DB on a node with a simulated disk.
var NewDB = newDB
