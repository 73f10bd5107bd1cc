// Package mirror tests the mirror as a whole: in a model of its journal and promotion, and between real brokers in this
// process, where it is stopped after each of its writes. `make mirror-model` runs the long sweeps and planted faults.
package mirror
