package main

// The methods of this file implement kong.HelpProvider. Each returns the paragraphs that a command's help prints below
// its summary: the rules that concern no single flag.

func (*produceCmd) Help() string {
	return `Text input loses a byte order mark and the CR of CRLF, and input with a UTF-16 mark is converted to UTF-8. The
command stops at a converted line that is broken, or that has U+FFFD or a zero byte. Convert UTF-32 first, with
'iconv -f UTF-32 -t UTF-8'. All other bytes are stored unchanged. With --key-separator, blank lines are skipped.

With --json, a key or value that is not a string is stored as its JSON text, and a timestamp is in milliseconds. A line
is rejected if it has invalid UTF-8, a repeated or unknown field, or another key than --key. A line with a key but no
value is rejected if the topic is compacted, or if you may not read the topic's settings.

A JSON line is taken for a record of the HTTP API if it has an id field, a header with a name field, or an offset but no
topic. Only in such a line is a key or value unwrapped from {"base64": ...} or {"json": ...}. A record with an id needs
a topic that deduplicates.

After a signal, the command stores the lines that it has read, and exits with 1. After a failure, later lines may be
stored although earlier ones are not. That happens if only one partition fails, if a line is rejected for its message
id, or if a compressed line is too large and you may not read the topic's settings. The error lists the missing lines.

The outcome is unknown if another program takes over your --transactional-id and prepares the open transaction. That
program then decides, so read the topic before you send the lines again.

On a slow link, give a --timeout of twice the time that 1 MiB takes, such as 2m at 20 KiB a second.`
}

func (*consumeCmd) Help() string {
	return `An offset outside a partition's range stands for the partition's start or end, whichever is nearer. If it lies
beyond the end of every partition, --exit-at-end fails, unless you give --group. With --from end, the records that
arrive while the command looks up the ends are missed. Added partitions are read from their start, unless you name
partitions.

The command fails if standard output is closed, or if the broker cannot read an offset within --timeout. On a slow link,
give a --timeout of twice the time that 1 MiB takes, such as 2m at 20 KiB a second.

A search term, or %x in --format, makes the command a search, which cannot use --group. Matches are in order within each
partition. With --follow, a search waits at an open transaction, unless you change --isolation. A cursor works only with
the same topic and terms, and with --follow only if its search had that flag. If --from is a time, a search reports
every range that a repair has discarded, because the times of those records are unknown.

Control characters and bytes that are not UTF-8 are printed as escapes on a terminal, and in the default format of a
search. Otherwise the bytes are unchanged.`
}

func (*configListCmd) Help() string {
	return `Secrets are hidden, and nodes with the same value share a line. The sources topic, node and cluster mean that
the value was set at run time. The source startup means that the value comes from the node's file, environment or flags,
or is derived from other settings. It also marks a retention that the node has kept from an earlier start, until you run
'sekali config accept'.`
}

func (*configSetCmd) Help() string {
	return `The command changes either all the settings or none. A shorter retention deletes records immediately. On a
cluster, --node cannot change a setting that must be the same on all nodes, such as a default for topics.`
}

func (*groupListCmd) Help() string {
	return "If a coordinator or a partition is unavailable, the command prints what it can find out, and exits with 1."
}

func (*groupDescribeCmd) Help() string {
	return `If a coordinator or a partition is unavailable, the command prints what it can find out, and exits with 1.
During a rebalance of a classic group, it shows the former assignment.`
}

func (*groupDeleteCmd) Help() string {
	return `The offsets of open transactions are deleted too, and the group's retention hold ends. The group's settings
stay. A consumer that starts afterwards can repeat or skip records.`
}

func (*groupPruneCmd) Help() string {
	return `The command never deletes a queue, or a group that has a retention hold, an offset that never expires, or an
offset in an open transaction. A consumer that assigns its own partitions is not a member, so read the list first.`
}

func (*txnHangingCmd) Help() string {
	return `The command looks only at transactions whose last record is older than --max-transaction-timeout plus five
minutes.`
}

func (*clusterElectCmd) Help() string {
	return "The command exits with 1 if a partition needed an election and could not have it."
}

func (*clusterElectStaleCmd) Help() string {
	return "With --execute, the command exits with 1 if a listed partition got no leader."
}

func (*clusterMoveCmd) Help() string {
	return `A list without ids gives its addresses to the nodes in order. The node moves at its next start, once every
other node is up.`
}

func (*clusterSecretCmd) Help() string {
	return "To change the secret of an existing cluster, you must stop all nodes."
}

func (*aclAddCmd) Help() string {
	return "The page docs/reference/acls.md of the manual lists the rights that each client and command needs."
}

func (*mirrorStatusCmd) Help() string {
	return `The command exits with 1 if the last consistency point is a minute old, if a failover would be refused, or if
there is no standby. With --wait, it exits with 0 once a consistency point includes everything that the source had when
the command began.`
}

func (*tierBackupsCmd) Help() string {
	return "The list verifies neither the checksums of a backup's records, nor that its tiered segments exist."
}

func (*backupCmd) Help() string {
	return `The backup includes password hashes, so keep it private. It includes neither the settings file nor the TLS
files, so save those yourself.`
}

func (*restoreCmd) Help() string {
	return "If a URL holds both a manual backup and the backups of tiered storage, '--backup .' chooses the manual one."
}

func (*checkCmd) Help() string {
	return "A repair that you limit with --only may be unable to tell whether a transaction has committed."
}
