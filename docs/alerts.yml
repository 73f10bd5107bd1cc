# Alert rules for Prometheus about sekali. docs/reference/monitoring.md says what each metric means and when to act.
# A test of package broker holds every metric named here against the /metrics of a running node.
# `make alerts-check` tests when each rule fires.
#
# Targets belong to one cluster if they agree in the labels job, namespace and cluster, whatever others they have.
# An alert keeps all labels of its target, so that Alertmanager can route by any of them. One about a whole cluster
# drops only instance and pod.
#
# increase() misses what a process counts before its first scrape, as during recovery. So a rule about a single event
# also fires for a counter above zero that is new in its window, or whose process has restarted in it.
groups:
  - name: sekali-process
    rules:
      # A failing target is a node if its job says so, or if its address or its pod has served a node's metrics. Service
      # discovery drops the target of a deleted pod, so the last bracket fires for a cluster that has no target left.
      - alert: SekaliDown
        expr: up{job="sekali"} == 0 or (up == 0 and on (job, namespace, cluster, instance) last_over_time(sekali_topics[1d])) or (up == 0 and on (job, namespace, cluster, pod) (last_over_time(sekali_topics{pod!=""}[1d]) unless on (job, namespace, cluster, pod) sekali_topics)) or on (job, namespace, cluster) (max without (instance, pod) (last_over_time(sekali_topics[1d])) unless on (job, namespace, cluster) sekali_topics)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.instance }}{{ . }} does not respond to scrapes{{ else }}all nodes of {{ $labels.job }} are gone{{ end }}"
          action: The process has ended, is out of reach, or waits for a majority or for disk space. Read its /readyz and its log, and keep its data directory. If you have removed a whole cluster, silence this alert for a day.
      - alert: SekaliOAuthNoKeys
        expr: sekali_oauth_keys == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "listener {{ $labels.listener }} on {{ $labels.instance }} has no keys of the OAuth provider"
          action: No token is accepted there. The log says why the keys cannot be loaded.
      - alert: SekaliOAuthKeysStale
        expr: sekali_oauth_keys_failing == 1 and sekali_oauth_keys > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "listener {{ $labels.listener }} on {{ $labels.instance }} cannot reload the OAuth provider's keys"
          action: Known keys still work, but a restart would forget them. Read the log, and check the provider.
      - alert: SekaliCertificateExpiresSoon
        expr: (sekali_tls_certificate_expiry_timestamp_seconds - time()) / 86400 < 21
        labels: {severity: warning}
        annotations:
          summary: 'the {{ $labels.store }} of listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | printf "%.1f" }} days left'
          action: Renew the certificate and replace the file. That needs no restart.
      - alert: SekaliCertificateExpires
        expr: (sekali_tls_certificate_expiry_timestamp_seconds - time()) / 86400 < 3
        labels: {severity: critical}
        annotations:
          summary: 'the {{ $labels.store }} of listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | printf "%.1f" }} days left'
          action: Once it has expired, no client can connect. Replace the file now; if you have, the log says why it was rejected.
  - name: sekali-storage
    rules:
      - alert: SekaliDiskFillsUp
        expr: sekali_disk_free_bytes - sekali_disk_needed_bytes < 0.1 * sekali_disk_size_bytes
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.disk }} disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left for writes"
          action: Enlarge the disk, or set a retention for records that nobody needs.{{ with printf "sort_desc(sekali_disk_unlimited_topic_bytes{instance=%q})" $labels.instance | query }} The largest topics without a retention are{{ range $i, $t := . }}{{ if $i }},{{ end }} {{ $t | label "topic" }} ({{ $t | value | humanize1024 }}B){{ end }}.{{ end }} The disks of a cluster tend to fill together.
      - alert: SekaliDiskFull
        expr: sekali_disk_full > 0
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.disk }} disk of {{ $labels.instance }} is full"
          action: Enlarge the disk, or delete topics or records that nobody needs; writing resumes by itself.{{ with printf "sort_desc(sekali_disk_unlimited_topic_bytes{instance=%q})" $labels.instance | query }} The largest topics without a retention are{{ range $i, $t := . }}{{ if $i }},{{ end }} {{ $t | label "topic" }} ({{ $t | value | humanize1024 }}B){{ end }}.{{ end }} Remove no file of the data directory by hand.
      - alert: SekaliPartitionOffline
        expr: sekali_partitions_offline > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.instance }} serve nothing"
          action: Read the log line of the partition. After a failed flush it is reopened by itself; after damage below the durable mark it waits for an administrator.
      - alert: SekaliFindingOpen
        expr: sum without (state) (sekali_findings{state="open"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open findings: {{ $labels.kind }}"
          action: "`sekali cluster status` lists each with its next step. Stop no further node, and remove no files."
      - alert: SekaliStorageFaults
        expr: increase(sekali_storage_faults_total{op!="checksum"}[10m]) > 0 or (sekali_storage_faults_total{op!="checksum"} > 0 unless (last_over_time(sekali_storage_faults_total{op!="checksum"}[5m] offset 10m) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[10m]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "storage of {{ $labels.instance }} failed: {{ $labels.op }}"
          action: Look at the disk and at free space. Nothing acknowledged is lost.
      - alert: SekaliRecordsDamaged
        expr: sekali_log_damaged_bytes > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} bytes of stored records on {{ $labels.instance }} are damaged"
          action: The log line names file, offsets and what to do. All other records are served.
      - alert: SekaliWriteAheadLogWasDamaged
        expr: sekali_wal_faults > 0
        labels: {severity: warning}
        annotations:
          summary: "the start of {{ $labels.instance }} skipped damaged, missing or stale parts of its write-ahead log"
          action: Read the log of that start, and check the disk. Partitions without another replica may lack their latest records.
      - alert: SekaliBackupIsOld
        # The range bridges restarts, after which a node reports 0.
        expr: time() - max without (instance, pod) (max_over_time(sekali_backup_timestamp_seconds[14d]) > 0) unless on (job, namespace, cluster) time() - max_over_time(sekali_backup_timestamp_seconds[14d]) <= 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the last backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          action: Backups were taken before, and have stopped or fail. Check the job that takes them, and the space at their target.
      - alert: SekaliFlushSlow
        expr: histogram_quantile(0.99, rate(sekali_fsync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "1 flush in 100 of {{ $labels.instance }} takes {{ $value }} s"
          action: Every acks=all and every transaction waits for flushes. Look for another writer on the disk.
      - alert: SekaliReadingPaused
        expr: sekali_in_flight_bytes > 200e6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} holds {{ $value }} bytes of requests"
          action: At queued.max.request.bytes (268435456 unless set) reading pauses. The disk or a consumer does not follow.
  - name: sekali-producers
    rules:
      - alert: SekaliSequenceNumbersReused
        expr: increase(sekali_duplicates_mismatched_total[1h]) > 0 or (sekali_duplicates_mismatched_total > 0 unless (last_over_time(sekali_duplicates_mismatched_total[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "a retry on {{ $labels.instance }} differs from what was stored"
          action: A producer used sequence numbers twice. Its second batch was not stored. Find the client by its log.
      - alert: SekaliOutOfOrderSequences
        expr: rate(sekali_batches_refused_total{reason="out_of_order"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "producers of {{ $labels.instance }} leave gaps in their sequences"
          action: Compare record-error-rate of the clients. docs/monitoring.md lists the causes.
      - alert: SekaliProducersForgottenEarly
        expr: increase(sekali_producers_evicted_total{early="true"}[1h]) > 0 or (sekali_producers_evicted_total{early="true"} > 0 unless (last_over_time(sekali_producers_evicted_total{early="true"}[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} forgot producers that were idle for less than a day"
          action: Raise sekali.producers.max, or find the client that makes a producer for every record.
      - alert: SekaliMessageIDsFillUp
        expr: sekali_dedup_fill_ratio > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.topic }} is at over 80 % of sekali.dedup.max.ids, or its node of sekali.dedup.memory.bytes"
          action: At the limit, new message ids are rejected or old ones forgotten early. Unset or raise sekali.dedup.max.ids. If the topic has no limit, look for large open transactions or an unfinished upgrade.
      # A partition at its limit takes a batch whenever some ids expire, which ends the finding for a moment.
      - alert: SekaliMessageIDsRejected
        expr: max_over_time(sekali_findings{kind="ids_rejected",state="open"}[90s]) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.instance }} reject records with new message ids"
          action: "Producers retry until their timeout. `sekali cluster status` names the partitions, the cause and the remedy."
  - name: sekali-transactions
    rules:
      # The threshold is five minutes above transaction.max.timeout.ms. If you raise that setting, raise this too.
      - alert: SekaliTransactionHangs
        expr: sekali_transaction_oldest_open_seconds > 1200
        labels: {severity: critical}
        annotations:
          summary: "a transaction on {{ $labels.instance }} has been open for {{ $value }} s"
          action: read_committed readers of its partition stand still. `sekali txn find-hanging` names it. `sekali txn abort` hides its records for good, so save them first if it may have been committed. The longest transaction.max.timeout.ms is 900 s unless set.
      - alert: SekaliTransactionStaysPrepared
        expr: sekali_transaction_oldest_prepared_seconds > 60
        labels: {severity: critical}
        annotations:
          summary: "a transaction on {{ $labels.instance }} has been prepared for {{ $value }} s"
          action: read_committed readers of its partitions stall, and no timeout ends it. Start its program. `sekali txn list --prepared` names it; `sekali txn terminate` ends it, as its database has decided.
      - alert: SekaliTransactionsTimeOut
        expr: rate(sekali_transactions_aborted_total{cause="timeout"}[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "transactions on {{ $labels.instance }} are not ended by their producers"
          action: Producers die or stall within transactions, or take longer than transaction.timeout.ms.
      # A producer that is fenced between two transactions has none aborted, and one that crashes is never told.
      # A single burst, as in a deploy, has left the window before the alert is due.
      - alert: SekaliProducersFenceEachOther
        expr: increase(sekali_producers_fenced_total[10m]) > 3 or sum without (cause) (rate(sekali_transactions_aborted_total{cause="fence"}[10m])) > 0.1
        for: 12m
        labels: {severity: warning}
        annotations:
          summary: "producers on {{ $labels.instance }} fence one another again and again"
          action: Two live instances share a transactional.id, and each needs one of its own; or one keeps crashing. The notice "a transactional id is taken over again and again", in the log and on the console, names the id and the clients.
      - alert: SekaliMarkersNotWritten
        expr: rate(sekali_transaction_marker_retries_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "markers of decided transactions on {{ $labels.instance }} cannot be written"
          action: A partition is offline; see SekaliPartitionOffline. The transactions are decided and will be completed.
      - alert: SekaliTransactionLogOffline
        expr: increase(sekali_transaction_log_failures_total[10m]) > 0 or (sekali_transaction_log_failures_total > 0 unless (last_over_time(sekali_transaction_log_failures_total[5m] offset 10m) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[10m]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "part of the transaction log of {{ $labels.instance }} went offline"
          action: Transactional ids of that partition get NOT_COORDINATOR until it is reopened. Look at the disk.
  - name: sekali-queues
    rules:
      - alert: SekaliQueueDropsRecords
        expr: increase(sekali_queue_dropped_records_total{cause!="rejected"}[1h]) > 0 or (sekali_queue_dropped_records_total{cause!="rejected"} > 0 unless (last_over_time(sekali_queue_dropped_records_total{cause!="rejected"}[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "a queue on {{ $labels.instance }} dropped records that no worker had finished: {{ $labels.cause }}"
          action: The log names the group and the offsets. Give the queue a dead-letter topic, or its topic a longer retention.
      - alert: SekaliQueueHasLetters
        expr: sekali_queue_open_letters + sekali_queue_parked_records > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "queue {{ $labels.group }} has given up {{ $value }} records, which wait for a decision"
          action: sekali queue redrive lists them with their reasons. Redrive them, or close them with sekali queue dismiss.
      - alert: SekaliDeadLettersFail
        expr: rate(sekali_queue_dead_letter_failures_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write dead letters"
          action: The log has the cause. The records wait, and their partition stops when share.partition.max.record.locks of them do.
  - name: sekali-groups
    rules:
      # One alert for groups and queues. It is a warning when a record has waited for 15 minutes, and critical when it has
      # waited for a minute and used up a quarter of the topic's retention. The last bracket spares a replay while it gains
      # ground, but only for 20 minutes, since its figures hide those of a stuck partition.
      #
      # Kafka's console consumer never commits. Add other such groups to the pattern in all five rules, and a group that
      # runs only now and then to that of the warning.
      - alert: SekaliGroupFallsBehind
        expr: (sekali_group_oldest_age_seconds{group!~"console-consumer-[0-9]+"} > 900 or (sekali_queue_due_age_seconds > 900 unless sekali_queue_paused == 1)) unless min_over_time(sekali_group_retention_used_ratio[90s]) > 0.25 unless ((sekali_group_oldest_age_seconds or sekali_queue_due_age_seconds) < (sekali_group_oldest_age_seconds offset 1m or sekali_queue_due_age_seconds offset 1m) unless on (job, namespace, cluster, group) (sekali_group_oldest_age_seconds offset 20m or sekali_queue_due_age_seconds offset 20m) > 900)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a record has waited {{ $value | humanizeDuration }} for the group or queue {{ $labels.group }}"
          action: Its workers are stopped, stuck or too slow{{ with printf "sekali_group_stalled_seconds{instance=%q,group=%q}" $labels.instance $labels.group | query }} (the most likely cause is {{ . | first | label "cause" }}){{ end }}; sekali group describe names the client and the next step. If the group is done with that topic, use sekali group delete-offsets --topic.
      - alert: SekaliGroupFallsBehind
        expr: sekali_group_retention_used_ratio{group!~"console-consumer-[0-9]+"} > 0.25 unless (sekali_group_oldest_age_seconds or sekali_queue_due_age_seconds) < 60 unless (sekali_group_retention_used_ratio < sekali_group_retention_used_ratio offset 1m and (sekali_group_oldest_age_seconds or sekali_queue_due_age_seconds) > 900 unless on (job, namespace, cluster, group) (sekali_group_oldest_age_seconds offset 20m or sekali_queue_due_age_seconds offset 20m) > 900)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the records that {{ $labels.group }} has yet to read have used up {{ $value | humanizePercentage }} of their topic's retention"
          action: Start or repair its workers{{ with printf "sekali_group_stalled_seconds{instance=%q,group=%q}" $labels.instance $labels.group | query }} (the most likely cause is {{ . | first | label "cause" }}){{ end }}; sekali group describe names the client and the next step. Meanwhile raise its retention, or delete.retention.ms if it is compacted; a hold outlasts only retention.ms. If the group is done with that topic, use sekali group delete-offsets --topic.
      # A worker that fails at a record which is older than its group has no offset, so that record has no age.
      - alert: SekaliGroupFallsBehind
        expr: max without (cause) (sekali_group_stalled_seconds{cause=~"restarts|timeouts|rejected",group!~"console-consumer-[0-9]+"}) unless sekali_group_oldest_age_seconds > 0 unless sekali_queue_due_age_seconds > 0
        for: 5m
        labels: {severity: warning, age: unknown}
        annotations:
          summary: "the workers of {{ $labels.group }} keep failing, and have no offset in a partition with records"
          action: sekali group describe names the client and the next step.
      - alert: SekaliGroupFallsBehind
        expr: sekali_group_stalled_seconds{cause="beyond_end",group!~"console-consumer-[0-9]+"}
        for: 5m
        labels: {severity: warning, cause: beyond_end}
        annotations:
          summary: "group {{ $labels.group }} has an offset beyond the end of the log"
          action: Its workers will skip records or read old ones again. sekali group describe names the partition and the next step.
      - alert: SekaliGroupLostRecords
        expr: sekali_group_lost_records{group!~"console-consumer-[0-9]+"} > 0
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has lost {{ $value }} offsets that it had not read"
          action: The log has the offsets and the remedy; sekali.consumer.hold.enable=true makes retention wait next time. If the group is done with that topic, use sekali group delete-offsets --topic. The alert ends an hour after the group has moved on.
      - alert: SekaliGroupsRebalanceOften
        expr: rate(sekali_group_rebalance_seconds_count[15m]) > 0.2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.type }} groups of {{ $labels.instance }} rebalance {{ $value }} times a second"
          action: Compare sekali_group_sessions_expired_total. If it rises, members are slower than max.poll.interval.ms or session.timeout.ms allows.
  - name: sekali-requests
    rules:
      - alert: SekaliBadRequests
        expr: rate(sekali_bad_requests_total[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets bytes that are no requests ({{ $labels.reason }})"
          action: A wrong program, or an attack. The log names the addresses.
      - alert: SekaliConnectionsRefused
        expr: increase(sekali_connections_refused_total[5m]) > 0 or (sekali_connections_refused_total > 0 unless (last_over_time(sekali_connections_refused_total[5m] offset 5m) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[5m]) > 0))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections: {{ $labels.limit }}"
          action: Raise the limit, or find the client that opens them.
      - alert: SekaliAuditLogStalled
        expr: sekali_audit_stalled_seconds > 30 or increase(sekali_audit_write_errors_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails to write its audit log"
          action: Free space on the file's disk, or restart the reader of the pipe. A restart of the node loses the events that wait.
      - alert: SekaliAuditEventsLost
        expr: increase(sekali_audit_events_lost_total[1h]) > 0 or (sekali_audit_events_lost_total > 0 unless (last_over_time(sekali_audit_events_lost_total[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "the audit log of {{ $labels.instance }} lacks events"
          action: Its destination was full, blocked or too slow. Repair it; a line with the event `lost` then marks the gap.
      - alert: SekaliRequestPanic
        expr: increase(sekali_request_panics_total[1h]) > 0 or (sekali_request_panics_total > 0 unless (last_over_time(sekali_request_panics_total[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "a request broke {{ $labels.instance }}'s handling of it"
          action: Its connection was closed. The log has the stack; please report it.
  # One stopped node is one alert, SekaliDown. The rules on replicas and links leave out what a fenced node explains.
  # If more targets report than one cluster has live nodes, they are several clusters, and no stopped node explains anything.
  - name: sekali-cluster
    rules:
      - alert: SekaliClusterPartitionsOffline
        expr: sekali_cluster_partitions_offline > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader, as {{ $labels.instance }} sees it"
          action: No in-sync replica is live. `sekali cluster status` names the partitions and their ISR; start one of those nodes.
      - alert: SekaliClusterBelowMinISR
        expr: sekali_cluster_partitions_below_min_isr > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions reject acks=all, as {{ $labels.instance }} sees it"
          action: Fewer replicas than min.insync.replicas are live and in sync. Start the missing nodes; nothing acknowledged is lost.
      - alert: SekaliClusterUnderReplicated
        expr: sekali_cluster_partitions_under_replicated > 0 unless on (job, namespace, cluster, instance) sekali_cluster_nodes > sekali_cluster_nodes_live
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions lack a replica, as {{ $labels.instance }} sees it"
          action: Stop no further node. `sekali cluster status` shows which node is behind, and whether it catches up.
      - alert: SekaliClusterHealBlocked
        expr: sekali_cluster_heal_replicas{state="blocked"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas of missing nodes cannot be rebuilt, as {{ $labels.instance }} sees it"
          action: Start the missing nodes if you can. `sekali cluster status` gives the reason.
      - alert: SekaliClusterNodeDown
        expr: max without (instance, pod) (sekali_cluster_nodes - sekali_cluster_nodes_live) > 0 unless on (job, namespace, cluster) (max by (job, namespace, cluster) (sekali_cluster_nodes - sekali_cluster_nodes_live) <= count by (job, namespace, cluster) (up{job="sekali"} == 0 or (up == 0 and on (job, namespace, cluster, instance) last_over_time(sekali_topics[1d])) or (up == 0 and on (job, namespace, cluster, pod) (last_over_time(sekali_topics{pod!=""}[1d]) unless on (job, namespace, cluster, pod) sekali_topics))) and count by (job, namespace, cluster) (sekali_cluster_nodes) <= max by (job, namespace, cluster) (sekali_cluster_nodes_live))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are fenced, and not all of them fail their scrapes"
          action: "`sekali cluster status` names them. Start each, or repair its network. Of three nodes, the loss of a second stops writes."
      - alert: SekaliClusterNodeNotReady
        expr: sekali_cluster_node_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs but is not part of its cluster"
          action: Its /readyz gives the reason. Check that it reaches the other nodes' peer and etcd ports.
      - alert: SekaliUpgradeUnfinished
        expr: sekali_cluster_level < sekali_cluster_node_level_max
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} supports more than the cluster's feature level {{ $value }}"
          action: "`sekali cluster status` names the nodes that keep it there. Once it rises, no downgrade works: see docs/upgrading.md."
      - alert: SekaliClusterNodeFlaps
        expr: increase(sekali_cluster_fenced_total[30m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} was fenced {{ $value }} times while it ran"
          action: Look for packet loss, pauses of the machine, or lack of processor time. If they cannot be avoided, raise sekali.cluster.silence.ms.
      - alert: SekaliClusterUncleanElection
        expr: increase(sekali_cluster_unclean_elections_total[1h]) > 0 or (sekali_cluster_unclean_elections_total > 0 unless (last_over_time(sekali_cluster_unclean_elections_total[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} elected a replica outside the ISR"
          action: "The new leader may lack acknowledged records. A node that has them keeps them, and `sekali cluster status` then shows the finding `overridden`."
      - alert: SekaliReplicaTruncationRejected
        expr: increase(sekali_replication_truncations_rejected_total[1h]) > 0 or (sekali_replication_truncations_rejected_total > 0 unless (last_over_time(sekali_replication_truncations_rejected_total[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: critical}
        annotations:
          summary: "a leader lacks records that are committed on {{ $labels.instance }}"
          action: A data directory may have been put back to an earlier state. Keep a copy of this node's directory; its log names the partitions.
      - alert: SekaliReplicaRebuilt
        expr: increase(sekali_cluster_copies_given_up_total[1h]) > 0 or (sekali_cluster_copies_given_up_total > 0 unless (last_over_time(sekali_cluster_copies_given_up_total[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lost or discarded {{ $value }} replicas"
          action: They are copied again from their leaders. Unless the node was emptied or away for long, look at its disk.
      - alert: SekaliReplicationLags
        expr: sekali_replication_lag_seconds > 30 unless on (job, namespace, cluster, instance) count by (job, namespace, cluster, instance) (sekali_replication_lag_seconds > 30) <= on (job, namespace, cluster, instance) (sekali_cluster_nodes - sekali_cluster_nodes_live)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.follower }} is {{ $value }} s behind {{ $labels.instance }}"
          action: Look at that node's disk, and at the network between the two.
      - alert: SekaliISRFlaps
        expr: increase(sekali_replication_removals_total{cause="stall"}[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "followers of {{ $labels.instance }} stall again and again"
          action: Compare sekali_fsync_seconds of the followers with sekali.replica.stall.ms. Use a faster disk, or raise that limit.
      - alert: SekaliPeerLinkDown
        expr: sekali_peer_link_up == 0 unless on (job, namespace, cluster, instance) count by (job, namespace, cluster, instance) (sekali_peer_link_up == 0) <= on (job, namespace, cluster, instance) (sekali_cluster_nodes - sekali_cluster_nodes_live)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no link to node {{ $labels.peer }}"
          action: If both run, check the network between their peer ports, and look for `peer rejected` in their logs.
      - alert: SekaliEtcdNoLeader
        expr: sekali_etcd_has_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the etcd member of {{ $labels.instance }} knows no leader"
          action: If all nodes say so, nothing fails over and no topic can be changed. A majority of the nodes must run and reach each other.
      - alert: SekaliDiskDamagedRecords
        expr: increase(sekali_heal_ranges_found_total[1h]) > 0 or (sekali_heal_ranges_found_total > 0 unless (last_over_time(sekali_heal_ranges_found_total[5m] offset 1h) unless on (job, namespace, cluster, instance) changes(process_start_time_seconds[1h]) > 0))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged records in the last hour"
          action: They are healed from the other replicas. Check the disk, and replace it if this recurs.
      - alert: SekaliReplicaStaysDamaged
        expr: sekali_heal_damaged_replicas > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} are not healed"
          action: "`sekali cluster status` names the offsets and what they wait for. Keep every node's directory."
      - alert: SekaliEtcdElectsOften
        expr: increase(sekali_etcd_leader_changes_total[30m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "etcd's leader changed {{ $value }} times, as {{ $labels.instance }} sees it"
          action: Its disk or the network is slow. Raise etcd's timers, or copy sekali.quorum to a device of its own, one stopped node at a time, as docs/disk-space.md describes.
      - alert: SekaliEtcdFillsUp
        expr: sekali_etcd_bytes > 0.8 * sekali_etcd_quota_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "etcd on {{ $labels.instance }} holds {{ $value }} bytes, near its quota"
          action: At the quota new topics are rejected. Raise sekali.cluster.etcd.quota.bytes, or delete topics that nobody needs.
      - alert: SekaliEtcdAlarm
        expr: sekali_etcd_alarms > 0
        labels: {severity: critical}
        annotations:
          summary: "etcd on {{ $labels.instance }} has raised an alarm"
          action: "`sekali cluster status` names it, and the log gives the cause."
  - name: sekali-tiering
    rules:
      - alert: SekaliTierBucketFails
        expr: sekali_tier_last_request_failed > 0 or (increase(sekali_tier_uploaded_bytes_total[3m]) == 0 and ignoring (kind) increase(sekali_tier_request_errors_total{kind="put"}[3m]) > 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "requests of {{ $labels.instance }} to the bucket fail"
          action: "`sekali tier status` shows the error. Meanwhile the disks fill, and readers of old records wait."
      - alert: SekaliTierReadOnly
        expr: sekali_tier_read_only > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lacks the claim on its bucket"
          action: "`sekali tier status` says why. A test copy or a drill needs no claim, and an old snapshot is replaced by a restore. If another cluster took the prefix by mistake, stop it before sekali.tier.delete.delay.ms is over."
      - alert: SekaliTierUploadsLag
        expr: sekali_tier_due_bytes > 0 and (sekali_tier_blocked_partitions > 0 or sekali_tier_due_bytes > 900 * rate(sekali_tier_uploaded_bytes_total[15m]))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B due for upload"
          action: "This is expected after a large topic is tiered. Otherwise `sekali tier status` names the open transaction or the error."
      - alert: SekaliTierReadsFail
        expr: increase(sekali_tier_read_errors_total[5m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read records from the bucket"
          action: The log names the object. If it is missing or damaged, put it back from the bucket's versions or replica.
      - alert: SekaliTierObjectsAreBad
        expr: sekali_tier_bad_objects > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} objects of {{ $labels.instance }} are missing or damaged in the bucket"
          action: "`sekali tier status` names them. Put them back from the bucket's versions or replica, and remove any lifecycle rule that expires current objects."
      - alert: SekaliTierObjectsWereReplaced
        expr: increase(sekali_tier_reuploads_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has replaced missing or damaged objects from its disk"
          action: "Nothing is lost yet, but older objects have no other copy. The log names them. Look for a lifecycle rule or another writer."
      - alert: SekaliTierSweepFails
        expr: sekali_tier_sweep_failed > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "the sweep by {{ $labels.instance }} fails"
          action: "`sekali tier status` shows the error. Meanwhile dead objects and old backups stay, and the bucket grows."
      - alert: SekaliTierBackupIsOld
        expr: sum without (instance, pod) (sekali_tier_partitions) > 0 and on (job, namespace, cluster) time() - max by (job, namespace, cluster) (sekali_tier_backup_timestamp_seconds) > 2 * max by (job, namespace, cluster) (sekali_tier_backup_interval_seconds > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "the bucket of {{ $labels.job }} has no backup from the last two intervals"
          action: "A restore would lose all that came after the last one. `sekali tier status` shows why backups fail."
  - name: sekali-mirror
    rules:
      - alert: SekaliMirrorDown
        expr: up{job="sekali-mirror"} == 0 or (up == 0 and on (job, namespace, cluster, instance) last_over_time(sekali_mirror_problems[1d])) or (up == 0 and on (job, namespace, cluster, pod) (last_over_time(sekali_mirror_problems{pod!=""}[1d]) unless on (job, namespace, cluster, pod) sekali_mirror_problems)) or on (job, namespace, cluster) (max without (instance, pod) (last_over_time(sekali_mirror_problems[1d])) unless on (job, namespace, cluster, mirror) sekali_mirror_problems)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.instance }}the mirror at {{ . }} does not respond to scrapes{{ else }}mirror {{ $labels.mirror }} is gone{{ end }}"
          action: The standby falls behind. Read the mirror's log and start it again. After a takeover, remove it from the scrape job, and silence this alert for a day.
      - alert: SekaliMirrorCutIsOld
        expr: sekali_mirror_cut_age_seconds > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "a promotion of mirror {{ $labels.mirror }} would lose the last {{ $value | humanizeDuration }}"
          action: "`sekali mirror status` says what the next cut waits for. The journal grows on the target until then."
      - alert: SekaliMirrorTopicFailed
        expr: sekali_mirror_failed_topics > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} topics of mirror {{ $labels.mirror }} no longer follow the source"
          action: "`sekali mirror status` gives the reason. Save what you need of each copy, then delete it on the target."
      - alert: SekaliMirrorCannotTakeOver
        expr: sekali_mirror_problems > 0 or sekali_mirror_busy_groups > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "mirror {{ $labels.mirror }} is not ready for a promotion"
          action: "This is expected during the first copy and with --loose. Otherwise `sekali mirror status` names the problem or the group."
      - alert: SekaliMirrorSkippedRecords
        expr: increase(sekali_mirror_skipped_offsets_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the source deleted records before mirror {{ $labels.mirror }} could copy them"
          action: The mirror's log names the partitions. Lengthen their retention on the source, or give the mirror more bandwidth.
      - alert: SekaliMirrorLacksTopics
        expr: sekali_mirror_outside_topics > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "transactions of mirror {{ $labels.mirror }} also write {{ $value }} topics that it does not copy"
          action: "A takeover would lack that part of them. `sekali mirror status` names the topics; add them to --topics."
