#!/usr/bin/env bash
# Tests docs/alerts.yml with promtool. Every rule needs a case in which it fires and one in which it does not.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/test/lib.sh
needs promtool amtool
. compat/workdir.sh sekali-alerts
declare -A tested

# expect COUNT ALERT MINUTE [SERIES VALUES]...: writes a test. VALUES has a sample for each minute, in promtool's
# notation: 1x5 is six ones, 0+2x5 rises by two, and _x5 is five missing scrapes. If severity is set, only
# an alert with that label counts.
#
# Each test runs on two clusters that differ only in the label cluster. Each must get COUNT alerts of its own, which
# keep the labels that a route may ask for.
expect() {
  local i file=$work/Sekali$2.yml firing="alertname=\"Sekali$2\", alertstate=\"firing\", severity=~\"${severity:-.*}\""
  tested[Sekali$2 $1]=yes
  [ -e "$file" ] || printf '%s\n' "rule_files: [Sekali$2.rules]" tests: >"$file"
  cat >>"$file" <<END
  - interval: 1m
    name: 'Sekali$2 on ${*:4}'
    promql_expr_test:
      - expr: count(ALERTS{$firing}) or vector(0)
        eval_time: $3m
        exp_samples: [{labels: '{}', value: $((2 * $1))}]
      - expr: count(ALERTS{$firing, job!="", namespace!="", cluster="one", team="money"}) or vector(0)
        eval_time: $3m
        exp_samples: [{labels: '{}', value: $1}]
    input_series:
END
  for ((i = 4; i < $#; i += 2)); do scraped "${@:i:2}"; done >>"$file"
}

# scraped SERIES VALUES: prints the series for both clusters, with those labels of a target that it lacks.
scraped() {
  local labels= cluster
  [[ $1 != *{* ]] || { labels=${1#*{}; labels=${labels%\}},; }
  [[ $labels == *job=* ]] || labels+='job="nodes",'
  [[ $labels == *namespace=* ]] || labels+='namespace="pay",'

  for cluster in one two; do
    echo "      - {series: '${1%%{*}{${labels}team=\"money\",cluster=\"$cluster\"}', values: '$2'}"
  done
}

fires() { expect 1 "$@"; }
quiet() { expect 0 "$@"; }

# lasting ALERT MINUTES SERIES GOOD BAD [SERIES VALUES]...: fires once the series has been BAD for MINUTES.
lasting() {
  quiet "$1" "$2" "$3" "$4x$2" "${@:6}"
  fires "$1" "$2" "$3" "$5x$2" "${@:6}"
  [ "$2" = 0 ] || quiet "$1" $(($2 - 1)) "$3" "$5x$2" "${@:6}"
}

# event ALERT COUNTER: fires for a while after one event, whenever in the life of a process that is.
event() {
  local start=process_start_time_seconds
  quiet "$1" 72 "$2" 0x72 $start '0x70 4200x1'
  fires "$1" 72 "$2" '0x70 1x1' $start 0x72
  quiet "$1" 72 "$2" '0 1x71' $start 0x72
  fires "$1" 1 "$2" 1x1 $start 0x1                              # before the first scrape
  fires "$1" 72 "$2" 1x72 $start '0x70 4200x1'                  # again, in a restart between two scrapes
  fires "$1" 72 "$2" '1 _x70 1x1' $start '0 _x70 60x1'          # again, in a start that takes over an hour
  quiet "$1" 72 "$2" '1x11 stale 1x48 stale 1x9' $start 0x72    # a scrape failed one window ago
  quiet "$1" 72 "$2" 1x72 "$start{instance=\"b\"}" '0x70 4200x1' # another node restarted
}

# down ALERT JOB METRIC: fires once for a program that fails its scrapes or has vanished, under any job name.
down() {
  local old='instance="a",pod="p"' new='instance="b",pod="p"' peer='instance="c",pod="q"'
  local gone=("up{$old}" '1 stale' "$3{$old}" '0 stale') healthy=("up{$peer}" 1x30 "$3{$peer}" 0x30)
  lasting "$1" 2 "up{job=\"$2\"}" 1 0
  fires "$1" 30 "up{$old}" '1 0x30' "$3{$old}" '0 stale'
  quiet "$1" 30 'up{job="other"}' 0x30 "$3" 0x30

  quiet "$1" 2 "${gone[@]}"
  fires "$1" 3 "${gone[@]}"
  fires "$1" 1430 "${gone[@]}" "up{$peer}" '1 stale' "$3{$peer}" '0 stale'
  fires "$1" 30 "${gone[@]}" 'up{instance="a",pod="another-program"}' '_ 1x30' # which has taken the address
  fires "$1" 30 "${gone[@]}" "$3{$old,namespace=\"test\"}" 0x30

  # The pod returns at a new address.
  quiet "$1" 30 "${gone[@]}" "up{$new}" '_ 1x30' "$3{$new}" '_ 0x30'
  fires "$1" 30 "${gone[@]}" "up{$new}" '_ 0x30'
  fires "$1" 30 "${gone[@]}" "up{$new}" '_ 0x30' "${healthy[@]}"
  quiet "$1" 30 "${healthy[@]}" 'up{instance="c:9092",pod="q"}' 0x30 # another port of a healthy pod
}

down Down sekali sekali_topics
expiry=sekali_tls_certificate_expiry_timestamp_seconds day=86400
lasting CertificateExpiresSoon 0 $expiry $((21 * day)) $((21 * day - 1))
lasting CertificateExpires 0 $expiry $((3 * day)) $((3 * day - 1))
fires CertificateExpires 5 $expiry 60x5

lasting DiskFillsUp 2 sekali_disk_free_bytes 150 149 sekali_disk_needed_bytes 50x2 sekali_disk_size_bytes 1000x2
lasting DiskFull 0 sekali_disk_full 0 1
lasting PartitionOffline 1 sekali_partitions_offline 0 1
lasting FindingOpen 2 'sekali_findings{state="open"}' 0 1 'sekali_findings{state="resolved"}' 1x2
event StorageFaults 'sekali_storage_faults_total{op="write"}'
quiet StorageFaults 5 'sekali_storage_faults_total{op="checksum"}' 0+1x5
lasting RecordsDamaged 0 sekali_log_damaged_bytes 0 1
lasting WriteAheadLogWasDamaged 0 sekali_wal_faults 0 1
backup=sekali_backup_timestamp_seconds
quiet BackupIsOld 3000 $backup 0x3000 # none was ever taken
quiet BackupIsOld 2800 $backup '0 60x2800'
fires BackupIsOld 3000 $backup '0 60x3000'
fires BackupIsOld 3000 $backup '0 60x10 0x2990' # the node has restarted
quiet BackupIsOld 3000 "$backup{zone=\"1\"}" '0 60x3000' "$backup{zone=\"2\"}" '0x1500 90000x1500'
fires BackupIsOld 3000 $backup '0 60x3000' "$backup{namespace=\"test\"}" '0x1500 90000x1500'
lasting FlushSlow 11 'sekali_fsync_seconds_bucket{le="0.5"}' 0+995 0+980 \
  'sekali_fsync_seconds_bucket{le="1"}' 0+1000x11 'sekali_fsync_seconds_bucket{le="+Inf"}' 0+1000x11
lasting ReadingPaused 5 sekali_in_flight_bytes 1e8 268435456

event SequenceNumbersReused sekali_duplicates_mismatched_total
lasting OutOfOrderSequences 6 'sekali_batches_refused_total{reason="out_of_order"}' 7 0+1
event ProducersForgottenEarly 'sekali_producers_evicted_total{early="true"}'
lasting MessageIDsFillUp 1 sekali_dedup_fill_ratio 0.8 0.81
rejected='sekali_findings{kind="ids_rejected",state="open"}'
severity=critical fires MessageIDsRejected 2 "$rejected" 1x2
fires MessageIDsRejected 4 "$rejected" '1 stale 1 stale 1' # at its limit, while ids expire
quiet MessageIDsRejected 1 "$rejected" 1x1
quiet MessageIDsRejected 2 "$rejected" '1 stale'
quiet MessageIDsRejected 5 'sekali_findings{kind="ids_rebuilding",state="open"}' 1x5

lasting TransactionHangs 0 sekali_transaction_oldest_open_seconds 1200 1201
lasting TransactionStaysPrepared 0 sekali_transaction_oldest_prepared_seconds 60 61
lasting TransactionsTimeOut 11 'sekali_transactions_aborted_total{cause="timeout"}' 7 0+1
aborted='sekali_transactions_aborted_total{cause="fence"}'
lasting ProducersFenceEachOther 13 "$aborted" 0+5 0+100
lasting ProducersFenceEachOther 13 sekali_producers_fenced_total 7 0+16 "$aborted" 0x13
fires ProducersFenceEachOther 13 sekali_producers_fenced_total 0+100x13 "$aborted" 0+100x13
for minute in 11 12 13 14; do quiet ProducersFenceEachOther $minute sekali_producers_fenced_total '0 50x14'; done # a deploy
lasting MarkersNotWritten 6 sekali_transaction_marker_retries_total 7 0+1
event QueueDropsRecords 'sekali_queue_dropped_records_total{cause="retention"}'
lasting QueueHasLetters 15 sekali_queue_open_letters 0 1 sekali_queue_parked_records 0x15
lasting QueueHasLetters 15 sekali_queue_parked_records 0 1 sekali_queue_open_letters 0x15
lasting DeadLettersFail 11 sekali_queue_dead_letter_failures_total 7 0+1
event TransactionLogOffline sekali_transaction_log_failures_total

age='sekali_group_oldest_age_seconds{group="g"}' due='sekali_queue_due_age_seconds{group="g"}'
used='sekali_group_retention_used_ratio{group="g"}' lag='sekali_group_lag{group="g"}'
lasting GroupFallsBehind 1 "$age" 900 901
lasting GroupFallsBehind 1 "$due" 900 901
lasting GroupFallsBehind 1 "$used" 0.25 0.26

# A dead group whose topic gets five records a minute, and keeps them for a day.
dead=("$lag" 0+5x400 "$age" 0+60x400 "$used" 0+0.000694x400)
quiet GroupFallsBehind 15 "${dead[@]}"
severity=warning fires GroupFallsBehind 17 "${dead[@]}"
for minute in 360 361 362 363; do fires GroupFallsBehind $minute "${dead[@]}"; done # no gap, and never both
severity=critical fires GroupFallsBehind 363 "${dead[@]}"

# The same on a topic that keeps records for ten minutes, and on one that keeps them for ever.
severity=critical fires GroupFallsBehind 4 "$lag" 0+5x4 "$age" 0+60x4 "$used" 0+0.1x4
severity=warning fires GroupFallsBehind 400 "$lag" 0+5x400 "$age" 0+60x400 "$used" 0x400

# A steady lag counts by its age, not by its size.
fires GroupFallsBehind 30 "$lag" 500000x30 "$age" 7200x30 "$used" 0.012x30
quiet GroupFallsBehind 30 "$lag" 500000x30 "$age" 5x30 "$used" 0x30

# A replay is spared while it gains ground, for 20 minutes, and not while its records come nearer to their deletion.
replay=("$age" '0x4 90000-30x25' "$used" '0x4 0.9-0.001x25')
quiet GroupFallsBehind 24 "${replay[@]}"
fires GroupFallsBehind 26 "${replay[@]}"
quiet GroupFallsBehind 19 "$age" 7200-30x21
fires GroupFallsBehind 21 "$age" 7200-30x21
fires GroupFallsBehind 24 "${replay[@]}" 'sekali_group_oldest_age_seconds{group="g",namespace="test"}' 7200x24
fires GroupFallsBehind 7 "$age" '90000-600x5 87060+60x1'
fires GroupFallsBehind 5 "$age" 90000-600x5 "$used" 0.3+0.01x5

# Workers that keep failing page by themselves only where no record has an age.
loop='sekali_group_stalled_seconds{cause="restarts",group="g"}'
fires GroupFallsBehind 5 "$loop" 0x5 "$age" 0x5
quiet GroupFallsBehind 4 "$loop" 0x5 "$age" 0x5
quiet GroupFallsBehind 5 "$loop" 0+60x5 "$age" 30+60x5
quiet GroupFallsBehind 5 'sekali_group_stalled_seconds{cause="unknown",group="g"}' 0x5 "$age" 0x5
fires GroupFallsBehind 5 "$loop" 0x5
fires GroupFallsBehind 5 'sekali_group_stalled_seconds{cause="rejected",group="g"}' 0x5
quiet GroupFallsBehind 5 "$loop" 0+60x5 "$due" 30+60x5
fires GroupFallsBehind 5 'sekali_group_stalled_seconds{cause="beyond_end",group="g"}' 0x5

# A worker catches up and stops again.
fires GroupFallsBehind 7 "$age" '1000+60x2 0+60x4' "$used" '0.1x2 0+0.1x4'

# The time between two commits is no trouble, however short the retention is.
quiet GroupFallsBehind 5 "$age" 30x5 "$used" 10x5

# A queue whose oldest record is 30 hours old: due, scheduled, and in a pause, which retention does not observe.
old=('sekali_queue_oldest_age_seconds{group="g"}' 108000+60x5) paused='sekali_queue_paused{group="g"}'
fires GroupFallsBehind 5 "${old[@]}" "$due" 108000+60x5 "$used" 0.18x5 "$paused" 0x5
quiet GroupFallsBehind 5 "${old[@]}" "$due" 0x5 "$used" 0x5 "$paused" 0x5
quiet GroupFallsBehind 5 "${old[@]}" "$due" 108000+60x5 "$used" 0.18x5 "$paused" 1x5
severity=critical fires GroupFallsBehind 5 "${old[@]}" "$due" 108000+60x5 "$used" 0.5x5 "$paused" 1x5

lasting GroupLostRecords 0 'sekali_group_lost_records{group="g"}' 0 1
fires GroupLostRecords 2 'sekali_group_lost_records{group="g"}' '0 0 900' "$lag" '900 900 0'
lasting GroupsRebalanceOften 16 sekali_group_rebalance_seconds_count 0+10 0+200
lasting BadRequests 6 sekali_bad_requests_total 0+50 0+400
event ConnectionsRefused sekali_connections_refused_total
lasting AuditLogStalled 0 sekali_audit_stalled_seconds 30 31
fires AuditLogStalled 3 sekali_audit_write_errors_total '0 0 1 1'
event AuditEventsLost sekali_audit_events_lost_total
event RequestPanic sekali_request_panics_total

lasting ClusterPartitionsOffline 1 sekali_cluster_partitions_offline 0 1
lasting ClusterBelowMinISR 1 sekali_cluster_partitions_below_min_isr 0 1
lasting ClusterUnderReplicated 5 sekali_cluster_partitions_under_replicated 0 1
lasting ClusterNodeDown 2 sekali_cluster_nodes_live 3 2 sekali_cluster_nodes 3x2
lasting ClusterNodeNotReady 2 sekali_cluster_node_ready 1 0
lasting UpgradeUnfinished 1440 sekali_cluster_level 3 2 sekali_cluster_node_level_max 3x1440
fires ClusterNodeFlaps 40 sekali_cluster_fenced_total '0x30 1 2 3x7'
quiet ClusterNodeFlaps 40 sekali_cluster_fenced_total '0x30 1x9'
event ClusterUncleanElection sekali_cluster_unclean_elections_total
event ReplicaTruncationRejected sekali_replication_truncations_rejected_total
event ReplicaRebuilt sekali_cluster_copies_given_up_total
lasting ReplicationLags 5 sekali_replication_lag_seconds 30 31
lasting ISRFlaps 31 'sekali_replication_removals_total{cause="stall"}' '0 1' 0+1
lasting PeerLinkDown 2 sekali_peer_link_up 1 0

# One stopped node of five fires only SekaliDown. A second fault beside it is still told.
stopped=('up{job="sekali",instance="c"}' 0x9 'up{job="sekali",instance="a"}' 1x9)
a='job="sekali",instance="a"'
stopped+=("sekali_cluster_nodes{$a}" 5x9 "sekali_cluster_nodes_live{$a}" 4x9)
stopped+=("sekali_cluster_partitions_under_replicated{$a}" 6x9)
stopped+=("sekali_replication_lag_seconds{$a,follower=\"3\"}" 60+60x9 "sekali_peer_link_up{$a,peer=\"3\"}" 0x9)
fires Down 9 "${stopped[@]}"
for alert in ClusterNodeDown ClusterUnderReplicated ReplicationLags PeerLinkDown; do quiet $alert 9 "${stopped[@]}"; done
expect 2 ReplicationLags 9 "${stopped[@]}" "sekali_replication_lag_seconds{$a,follower=\"2\"}" 60x9
expect 2 PeerLinkDown 9 "${stopped[@]}" "sekali_peer_link_up{$a,peer=\"2\"}" 0x9
b='job="sekali",instance="b"'
fires ClusterNodeDown 9 "${stopped[@]}" "sekali_cluster_nodes{$b}" 5x9 "sekali_cluster_nodes_live{$b}" 3x9

# The same where each target has labels of its own. Another cluster's stopped node, or another program's, explains nothing.
# Each zone that reports the fenced node has an alert.
a='job="pods",namespace="pay",instance="a",zone="1"' b='job="pods",namespace="pay",instance="b",zone="2"'
fenced=("sekali_cluster_nodes{$a}" 3x9 "sekali_cluster_nodes_live{$a}" 2x9)
fenced+=("sekali_cluster_nodes{$b}" 3x9 "sekali_cluster_nodes_live{$b}" 2x9)
c='job="pods",namespace="pay",instance="c",zone="3"' d='job="pods",namespace="test",instance="d",zone="3"'
stopped=("${fenced[@]}" "up{$c}" '1 0x8' "sekali_topics{$c}" '3 stale')
fires Down 9 "${stopped[@]}"
quiet ClusterNodeDown 9 "${stopped[@]}"
expect 2 ClusterNodeDown 9 "${fenced[@]}" "up{$c}" 1x9 "sekali_topics{$c}" 3x9
expect 2 ClusterNodeDown 9 "${fenced[@]}" "up{$d}" '1 0x8' "sekali_topics{$d}" '3 stale'
expect 2 ClusterNodeDown 9 "${fenced[@]}" "up{$c}" 0x9
e='job="pods",namespace="pay",instance="e",site="other"'
expect 3 ClusterNodeDown 9 "${stopped[@]}" "sekali_cluster_nodes{$e}" 3x9 "sekali_cluster_nodes_live{$e}" 2x9

event DiskDamagedRecords sekali_heal_ranges_found_total
lasting ReplicaStaysDamaged 5 sekali_heal_damaged_replicas 0 1
lasting EtcdNoLeader 1 sekali_etcd_has_leader 1 0
fires EtcdElectsOften 40 sekali_etcd_leader_changes_total '1x30 7x9'
quiet EtcdElectsOften 40 sekali_etcd_leader_changes_total '1x30 4x9'
lasting EtcdFillsUp 5 sekali_etcd_bytes 80 81 sekali_etcd_quota_bytes 100x5
lasting EtcdAlarm 0 sekali_etcd_alarms 0 1

down MirrorDown sekali-mirror sekali_mirror_problems
fires MirrorDown 30 'sekali_mirror_problems{mirror="east"}' '0 stale' 'sekali_mirror_problems{mirror="west"}' 0x30
lasting MirrorCutIsOld 1 sekali_mirror_cut_age_seconds 60 61
lasting MirrorTopicFailed 0 sekali_mirror_failed_topics 0 1
lasting MirrorCannotTakeOver 15 sekali_mirror_problems 0 1
lasting MirrorCannotTakeOver 15 sekali_mirror_busy_groups 0 1 sekali_mirror_problems 0x15
fires MirrorSkippedRecords 10 sekali_mirror_skipped_offsets_total '0x5 7x4'
quiet MirrorSkippedRecords 10 sekali_mirror_skipped_offsets_total 7x10
lasting MirrorLacksTopics 5 sekali_mirror_outside_topics 0 1

lasting OAuthNoKeys 1 sekali_oauth_keys 1 0
lasting OAuthKeysStale 10 sekali_oauth_keys_failing 0 1 sekali_oauth_keys 1x10
lasting ClusterHealBlocked 15 'sekali_cluster_heal_replicas{state="blocked"}' 0 1

lasting TierBucketFails 5 sekali_tier_last_request_failed 0 1
failed_puts=('sekali_tier_request_errors_total{kind="put"}' 0+2x10)
fires TierBucketFails 10 "${failed_puts[@]}" sekali_tier_uploaded_bytes_total 5x10 # a key that may only read
quiet TierBucketFails 10 "${failed_puts[@]}" sekali_tier_uploaded_bytes_total 5+5x10
lasting TierReadOnly 2 sekali_tier_read_only 0 1
lasting TierUploadsLag 30 sekali_tier_blocked_partitions 0 1 sekali_tier_due_bytes 100x30
fires TierUploadsLag 40 sekali_tier_due_bytes 100x40 sekali_tier_uploaded_bytes_total 0+1x40
quiet TierUploadsLag 40 sekali_tier_due_bytes 100x40 sekali_tier_uploaded_bytes_total 0+100x40
fires TierReadsFail 15 sekali_tier_read_errors_total 0+1x15
quiet TierReadsFail 15 sekali_tier_read_errors_total '0 1x14'
lasting TierObjectsAreBad 2 sekali_tier_bad_objects 0 1
fires TierObjectsWereReplaced 10 sekali_tier_reuploads_total '0x5 1x4'
quiet TierObjectsWereReplaced 10 sekali_tier_reuploads_total 1x10
lasting TierSweepFails 30 sekali_tier_sweep_failed 0 1
no_backup=('sekali_tier_backup_timestamp_seconds{instance="a"}' 0x60 sekali_tier_partitions 1x60)
fires TierBackupIsOld 60 "${no_backup[@]}" sekali_tier_backup_interval_seconds 600x60
quiet TierBackupIsOld 60 "${no_backup[@]}" sekali_tier_backup_interval_seconds 0x60
quiet TierBackupIsOld 60 "${no_backup[@]}" sekali_tier_backup_interval_seconds 600x60 \
  'sekali_tier_backup_timestamp_seconds{instance="b",zone="2"}' 0+60x60
fires TierBackupIsOld 60 "${no_backup[@]}" sekali_tier_backup_interval_seconds 600x60 \
  'sekali_tier_backup_timestamp_seconds{instance="b",namespace="test"}' 0+60x60

promtool check rules docs/alerts.yml
# promtool evaluates all the rules that it is given in every test, so each gets files of its own.
while read -r alert; do
  [[ ${tested[$alert 0]:-} && ${tested[$alert 1]:-} ]] || fail "$alert needs a case that fires and a quiet one in $0"
  awk -v alert="$alert" 'BEGIN { print "groups:\n  - name: one\n    rules:" } $1 == "-" { on = $3 == alert } on' \
    docs/alerts.yml >"$work/$alert.rules"
done < <(sed -n 's/^ *- alert: //p' docs/alerts.yml)
said=$(promtool test rules "$work"/*.yml 2>&1) || fail "$said"
ok "every rule fires when it should"

# The guide to production has one block of YAML, the routes of its Alertmanager.
awk '/^```/ { on = /yaml/; next } on' docs/production.md >"$work/routes"
routed() {
  said=$(amtool config routes test --config.file "$work/routes" --verify.receivers "$1" \
    "alertname=Sekali$2" "severity=$3" 2>&1) || fail "Sekali$2: $said"
}
routed pager GroupFallsBehind warning
routed pager GroupFallsBehind critical
routed pager GroupLostRecords critical
routed pager QueueHasLetters warning
routed tickets GroupsRebalanceOften warning
ok "the guide routes a stopped worker to the pager"
