// Package settings holds the configuration of a broker: Config, the table that gives its fields Kafka's names, and
// Live, which adds the changes that are made at run time.
//
// A setting is one row of the table, in table.go or in the file of its subject. Flags, properties files,
// DescribeConfigs and AlterConfigs all read that row.
package settings
