// Package feature declares, once each, what an earlier release would misread: the features of a data directory, the
// feature levels of a cluster, and the settings of groups with the feature that each needs.
//
// A single node lists a feature in its directory before it stores data of that kind, and a release rejects a directory
// with a feature that it does not know. A cluster refuses such data until it has the feature's level, which no node of
// an earlier release allows.
//
// To guard something new, add a row to All with the level Highest. If a setting turns it on, name the feature in the
// row of GroupSettings, or give its own row a test of a topic's settings. A single node, a backup, a detached node and
// the refusal below the level then follow. Before other data is written, compare the cluster's level with that of the
// row, and call Store.UseFeature. go test ./internal/feature -update rewrites the tables of the manual.
package feature
