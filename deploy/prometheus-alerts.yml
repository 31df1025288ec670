# Add this file to `rule_files` in prometheus.yml. The job that scrapes the nodes must have the name `caskade`.
groups:
  - name: caskade
    rules:
      - alert: CaskadeNodeDown
        expr: up{job="caskade"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} does not answer Prometheus.
          description: Check its machine and its log, and start it with the same data directory. See "caskade manual runbooks/dead-machine.md".

      - alert: CaskadePartitionsWithoutLeader
        expr: caskade_cluster_partitions_without_leader > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} knows no leader for some partitions, so requests for their keys fail.
          description: Start the nodes that are dead, and check the network between the nodes. See "caskade manual runbooks/lost-majority.md".

      - alert: CaskadeBucketsWithoutQuorum
        expr: caskade_cluster_buckets_without_quorum > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} sees multi-master buckets with too few living replicas, so requests for some keys fail.
          description: Start the nodes that are dead. If they are lost, "caskade doctor" names the command. See "caskade manual runbooks/lost-majority.md#a-bucket-has-lost-its-quorum".

      # The node has waited for 10 seconds already.
      - alert: CaskadePartitionsStalled
        expr: caskade_cluster_partitions_stalled > 0
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} sees partitions that commit nothing, although writes wait.
          description: Run "caskade status" for their numbers, and see "caskade manual runbooks/stalled-partition.md".

      - alert: CaskadeWritesRefused
        expr: caskade_store_writes_refused == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} refuses writes.
          description: Free space on its disk. If the disk has failed, repair it and restart the node. See "caskade manual runbooks/full-disk.md".

      - alert: CaskadeFewerCopies
        expr: caskade_cluster_partitions_with_fewer_copies > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} sees partitions with too few copies.
          description: Start the nodes that are dead. The admin page shows whether copies are being made. See "caskade manual runbooks/dead-machine.md".

      - alert: CaskadeNoNewCopies
        expr: caskade_cluster_recopy_nodes{phase="held"} > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: The cluster cannot re-replicate automatically, because of the safety check {{ $labels.brake }}.
          description: Run "caskade status", and see "caskade manual reference/membership.md#brakes".

      - alert: CaskadeLinkBroken
        expr: caskade_cluster_broken_links > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} hears another node only through a third one.
          description: Run "caskade status" for the link, and check the firewall and the route between its nodes. See "caskade manual runbooks/broken-link.md".

      - alert: CaskadeEtcdUnusable
        expr: caskade_cluster_etcd_unusable == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} cannot use etcd, so it cannot replace a dead leader.
          description: Run "caskade status" for the reason. Restart no node while etcd is away.

      - alert: CaskadeNotReady
        expr: caskade_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} is not ready.
          description: Its path /readyz tells why.

      - alert: CaskadeOverloaded
        expr: caskade_event_loop_delay_p99_seconds > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} lets requests wait for more than 100 ms.
          description: Look for hot and big keys on the admin page. Give the node a core of its own, or add nodes.

      - alert: CaskadeCompactionBehind
        expr: rate(caskade_store_lsm_paused_seconds[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} makes writes wait for compaction more than a tenth of the time.
          description: Use a faster disk or more cores, or add nodes.

      # More than 1 % of reads and writes take longer than 10 ms. With durability "sync", allow for the fsync time of your disks.
      - alert: CaskadeRedisLatency
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(caskade_resp_request_duration_seconds_bucket{kind=~"read|write"}[5m]))) > 0.01
          and sum by (job, instance) (rate(caskade_resp_request_duration_seconds_count[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The p99 latency of Redis reads and writes at node {{ $labels.instance }} is above 10 ms.
          description: SLOWLOG GET at that node names the commands and their clients. Run "caskade status" to find a slow or dead node.

      # Clients get MOVED, NOSCRIPT and BUSYGROUP in normal operation. The last line ignores fewer than ten errors.
      - alert: CaskadeRedisErrors
        expr: >-
          sum by (job, instance) (rate(caskade_resp_errors_total{code!~"MOVED|NOSCRIPT|BUSYGROUP"}[5m]))
          / sum by (job, instance) (rate(caskade_resp_request_duration_seconds_count[5m])) > 0.001
          and sum by (job, instance) (rate(caskade_resp_errors_total{code!~"MOVED|NOSCRIPT|BUSYGROUP"}[5m])) > 0.03
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} answers more than 0.1 % of Redis commands with an error.
          description: INFO errorstats has the codes, and INFO commandstats the commands. For TRYAGAIN, UNCERTAIN or MISCONF, run "caskade status".

      - alert: CaskadeHttpErrors
        expr: sum by (job, instance) (rate(caskade_http_request_duration_seconds_count{status=~"5..", route!="/readyz"}[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} answers HTTP requests with server errors.
          description: See the view Logs of the admin page.

      - alert: CaskadeCollectionStopped
        expr: caskade_cluster_collection_stopped == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} keeps deleted records of multi-master buckets, because another node is away.
          description: Start that node, or remove it. After --away-max-seconds it is removed automatically.

      - alert: CaskadeChangesUnpublished
        expr: caskade_history_unpublished_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has multi-master changes that change streams and backups have not received for over a minute.
          description: Run "caskade status", and see "caskade manual runbooks/unpublished-changes.md".

      - alert: CaskadeDamage
        expr: caskade_cluster_partitions_damaged > 0 or caskade_cluster_lasting_damage == 1
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has damaged files.
          description: Check its disk, and run "caskade status". Stop no other node until the damage has healed. See "caskade manual runbooks/damaged-member.md".

      - alert: CaskadeWritesMayBeLost
        expr: delta(caskade_cluster_partitions_with_losses[1h]) > 0 or (caskade_cluster_partitions_with_losses > 0 unless caskade_cluster_partitions_with_losses offset 1h)
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} has found that acknowledged writes may be lost.
          description: The warnings "writes-may-be-lost" in its log name the partitions and the cause. See "caskade manual runbooks/damaged-member.md#if-writes-may-be-lost".

      - alert: CaskadeNodeUnfit
        expr: max without (instance, pod) (max_over_time(caskade_cluster_unfit[2m])) == 1
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.member }} is unfit ({{ $labels.reason }}).
          description: Stop no other node. See "caskade manual runbooks/unfit-node.md".

      - alert: CaskadeClockDiffers
        expr: abs(caskade_cluster_clock_offset_seconds) > 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The clock of node {{ $labels.instance }} differs from those of the others.
          description: Stop the node, set the clock of its machine, and start it again. See "caskade manual runbooks/wrong-clock.md".

      - alert: CaskadeNoBackup
        expr: time() - caskade_backup_time_seconds > 26 * 3600 unless time() - caskade_backup_restorable_time_seconds < 26 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has made no backup for more than a day.
          description: Check the job that runs "caskade backup".

      - alert: CaskadeBackupBehind
        expr: time() - (caskade_backup_restorable_time_seconds != 0) > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The newest moment that the backup of node {{ $labels.instance }} can restore is more than ten minutes old.
          description: Read the output of "caskade backup run". After a gap it must first make a new base.

      - alert: CaskadeBackupProblem
        expr: caskade_backup_problems > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The backup of node {{ $labels.instance }} has had a problem for five minutes.
          description: Run "caskade status", which names it.

      - alert: CaskadeBackupNotProven
        expr: time() - (caskade_backup_proven_time_seconds != 0) > 8 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: No restore has proven the backup of node {{ $labels.instance }} for more than eight days.
          description: Check the job that runs "caskade backup verify --restore".

      - alert: CaskadeCertificateExpires
        expr: (caskade_certificate_expiry_timestamp_seconds != 0) - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The certificate of node {{ $labels.instance }} expires in less than 14 days. Then clients refuse the node.
          description: Replace its files. The node reads them within a minute; with credentials of systemd, restart it.
