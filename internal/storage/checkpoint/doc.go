// Package checkpoint reads and writes the text format of Apache Kafka's checkpoint files: a line with the version 0, a
// line with the number of entries, then one line of fields per entry. The daemon and the offline check share it, so
// they agree on which files are damaged.
//
// The format has no room for a checksum. Seal stores one as blanks at the end of the last line, which every reader that
// splits lines into words skips.
package checkpoint
