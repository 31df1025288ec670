/**
 * Explanation and advice for log events, as shown on the admin page. The first matching pattern wins. `{node}` stands
 * for the node that the event is about.
 */
export const adviceByEvent: [event: RegExp, text: string, advice: string][] = [
  [
    /^verdict (dead|left)$|^peer-not-reached$/,
    'Could not reach {node}.',
    'If the node is down, check its machine and its log, and start it with the same data directory. ' +
      'The node then catches up on the writes that it has missed.',
  ],
  [
    /^(peer|join|frame)-refused$/,
    'A connection or a message between nodes was refused.',
    'Check that all nodes have the same password and version, and that no client uses the peer port.',
  ],
  [
    /^peer-tls-refused$/,
    'A connection to the peer port was refused, because it did not use TLS or had a different cluster secret.',
    'Give all nodes the same --cluster-secret-file. ' +
      'While you switch a running cluster to TLS, add --peer-tls optional.',
  ],
  [
    /^tls-refused$/,
    'A client was refused at a TLS port.',
    'The log has the reason and the address. Check that the client uses TLS, and that its certificates are valid.',
  ],
  [
    /^certificate-not-reloaded$/,
    'The new certificate files are invalid. The old certificate stays in use until the node stops.',
    'Fix the files before the next start: the node would refuse to start with them.',
  ],
  [
    /^etcd-unusable$/,
    'The node could not use etcd. Until it can, a dead leader is not replaced.',
    'Check etcd, and do not restart any node until etcd works. "caskade status" shows the reason.',
  ],
  [
    /^peer-port-taken$/,
    'The peer port is in use, so no other node can join.',
    'For a cluster, start this node again with another --peer-port.',
  ],
  [
    /^(disk-full|reserve-used|no-reserve|values-refused)$|CASKADE_DISK_FULL/,
    'The disk is full, or nearly so.',
    'Free some space, or delete keys. Reads and deletes still work.',
  ],
  [
    /^(few-open-files|clients-refused|clients-closed)$/,
    'The limit of open files is too low for the client connections.',
    'Raise it (ulimit -n, or LimitNOFILE with systemd), or look for a program that leaks connections.',
  ],
  [
    /^out-of-descriptors$|CASKADE_EXHAUSTED/,
    'The process has reached its limit of open files.',
    'Raise its limit (ulimit -n, or LimitNOFILE with systemd).',
  ],
  [
    /^read-only$|CASKADE_READ_ONLY|may not be durable/,
    'A write to the disk has failed.',
    'Check the disk, then restart the node. Until then the node may refuse all writes.',
  ],
  [
    /^(strong-storage-failed|strong-not-started|topology-not-stored|cluster-not-begun|segment-not-prepared)$/,
    'The node could not write one of its files.',
    'Check the free space and the permissions of the data directory.',
  ],
  [
    /^space-not-reclaimed$/,
    'A compaction that reclaims the space of deleted records has failed.',
    'The node retries it automatically. Check the free space, and run "caskade check --cluster".',
  ],
  [
    /^copies-not-replaced$/,
    'The replicas of a partition differ, and the scrub could not repair them.',
    'Run "caskade check --cluster". For each key that it lists, write the correct value again or delete the ' +
      'key, which replaces it on all replicas.',
  ],
  [
    /^(store-damaged|journal-damaged|repaired|copies-differ|scrub-ended)$/,
    'Corrupt data was found on this node. It fetches the records again from the other replicas, if there are any.',
    'Check its disk. Do not stop another node until "caskade status" reports no missing copies.',
  ],
  [
    /^state-(damaged|set-aside)$/,
    "The files with this node's cluster membership were damaged, so the node rejoins as a new member.",
    'Check its disk. Once "caskade status" reports no missing copies, delete the folder lost/member in its ' +
      'data directory.',
  ],
  [
    /^records-kept$/,
    'The node has saved its records under lost/, because they may include writes that the cluster has lost.',
    'Follow the runbook for a damaged member to load the missing records into the cluster. ' +
      'Then delete the directory.',
  ],
  [
    /^records-not-kept$/,
    'The node cannot save a copy of its records under lost/ before a repair overwrites them, so the repair ' +
      'of its partitions is blocked.',
    'Check the free space and the permissions of its data directory.',
  ],
  [
    /^store-behind$/,
    'The store had lost its newest writes. They were applied again from the journal.',
    'This is expected after a power loss. Otherwise, check the disk.',
  ],
  [
    /^backlog-dropped$/,
    'A node has been down for so long that the writes it missed are no longer kept. ' +
      'That node will need full snapshots of its partitions.',
    'Expect it to take longer to catch up. To avoid this, raise backlog-bytes-max or free disk space.',
  ],
  [
    /^(only-copy-damaged|damage-not-removed)$/,
    'A file is damaged, and cannot be repaired automatically.',
    'Check the disk and its free space. The runbook for a damaged member has the steps.',
  ],
  [
    /^history-not-trimmed$/,
    'Old entries could not be removed from the history of change streams. The node tries again.',
    'Check the free space of the data directory. In a cluster, also check that a majority of the nodes is alive.',
  ],
  [
    /^(index-not-built|pages-not-removed|keys-not-evicted)$/,
    'A background task has failed. The node tries again.',
    'The Storage tab of the admin page shows its last error. ' +
      'Check the free disk space. In a cluster, also check that a majority of the nodes is alive.',
  ],
  [
    /^lfu-runs-as-lru$/,
    'An LFU eviction policy is set, but Caskade does not support LFU and uses LRU instead.',
    'To remove this warning, set maxmemory-policy to allkeys-lru or volatile-lru.',
  ],
  [
    /^stream-omits-buckets$/,
    'A consumer of a change stream does not get the keys of a multi-master bucket under its prefix.',
    'If it needs them, set its option multiMaster, or with a Redis client read __all_changes__:PREFIX.',
  ],
  [
    /^scrub-not-noted$/,
    'The node could not save the progress of the scrub.',
    'Check the free space and the permissions of the data directory.',
  ],
  [/^tables-set-aside$|CASKADE_CORRUPTION/, 'A file is damaged.', 'Check the disk, and run "caskade check --cluster".'],
  [
    /^records-discarded$/,
    'Damaged records of a multi-master bucket were discarded, and are fetched from the other replicas.',
    'Check the disk. A record is lost if no other node had a copy of it.',
  ],
  [
    /^deleted-values-removed$/,
    'Deleted values of a multi-master bucket reappeared because of disk corruption. They were removed again.',
    'Check the disk.',
  ],
  [
    /^collection-stopped$/,
    'Tombstones of multi-master buckets cannot be collected while a node is down, so they stay on disk.',
    'Start that node, or run "caskade node remove". After --away-max-seconds the node is removed automatically.',
  ],
  [
    /^recopy-held$/,
    'A node is or was dead, and the cluster cannot re-replicate its partitions automatically.',
    '"caskade status" says why. Start the node, or replace it.',
  ],
  [
    /^copies-paused$/,
    'The disk is nearly full, so the transfer of partitions to this node is paused. Client writes still work.',
    'Free space or enlarge the disk, and the transfer resumes automatically.',
  ],
  [
    /^away-too-long$/,
    'A node was down for longer than --away-max-seconds, and is being removed.',
    'Add a node with an empty data directory in its place.',
  ],
  [
    /^(tail-cut|segment-dropped)$/,
    'The write-ahead log ended with an incomplete record, which was removed at startup.',
    'This is expected after a crash. To keep all acknowledged writes in a power cut too, use --durability sync.',
  ],
  [
    /^records-corrupt$/,
    'Two different writes in a multi-master bucket have the same write id. Only the later one is kept.',
    'Check whether a node runs on a copy of a data directory. If none does, report this as a bug.',
  ],
  [
    /^writes-may-be-lost$/,
    'The latest acknowledged writes of a partition may have been lost. The log has the cause.',
    "Check whether your application's latest writes are still there. " +
      'With --durability sync, writes survive a power cut of several machines.',
  ],
  [
    /^old-copy-detected$/,
    'This node has started on an old copy of its disk. It fetches what it has missed from the other nodes.',
    'A write is lost if no other node has it. "caskade status" reports whether that may have happened.',
  ],
  [
    /^repaired-time-withdrawn$/,
    'Another node accepted writes while it was cut off and its clock was far behind. ' +
      'Anti-entropy copies them to the other replicas automatically.',
    'No write is lost. Check the clock of that node with "caskade doctor".',
  ],
  [
    /^nodes-given-up$/,
    'An operator has abandoned lost nodes with "caskade node give-up". Acknowledged writes may be lost with them.',
    'The log of this node lists the affected partitions. ' +
      'Keep the machines of the abandoned nodes switched off, and add new nodes.',
  ],
  [
    /^warmup-failed$/,
    'A table could not be preloaded and verified in the background. ' +
      'Reads still verify each block, but may be slower.',
    'The log has the reason. If the table is damaged, a member of a cluster repairs it automatically, and a ' +
      'standalone node needs "caskade repair".',
  ],
  [
    /^node-unfit$/,
    'This node is unfit to lead because of its disk, CPU, clock or repeated crashes, and transfers its ' +
      'leadership to other nodes.',
    '"caskade status" names the reason. Do not stop another node until this one has recovered.',
  ],
  [
    /^link-broken$/,
    'This node reaches another one only through a third node, which relays their messages.',
    '"caskade status" names the link. Check the firewall and the route between the two nodes.',
  ],
  [
    /^clock-differs$/,
    'The clock of this node differs from the clocks of the other nodes, so records may expire at wrong times.',
    'Stop the node, set the clock of its machine, and start it again.',
  ],
  [
    /^(keydir|hint)-unusable$/,
    'A Bitcask hint or keydir file could not be used, and was rebuilt.',
    'No record is lost. If it happens again, check the disk.',
  ],
  [
    /CASKADE_UNAVAILABLE/,
    'A request was not run, because its partition had no leader, its key was locked for too long, or a node ' +
      'was too busy.',
    'If nodes are dead, start them. The client can send the request again.',
  ],
  [
    /CASKADE_UNCERTAIN/,
    'The leader did not answer a write, so the write may or may not have been applied.',
    'Look for dead nodes. The client should read the key before it writes again.',
  ],
  [
    /use too much memory/,
    'A client was disconnected, because all clients together used too much memory.',
    'Find clients with very long pipelines or unread replies with CLIENT LIST.',
  ],
  [
    /^login-refused$/,
    'A client sent a wrong user name or password, or its user is disabled.',
    'The log has the address of the client. If that client is not yours, block its address in the firewall.',
  ],
  [
    /^access-refused$/,
    'A user sent a request without the permission for it.',
    'ACL LOG shows the user, the command and the key. "caskade user list" shows the permissions.',
  ],
  [
    /^users-without-secret$/,
    'This cluster has users with limited permissions, but any client that knows the --password can still ' +
      'join it as a node and read all data.',
    'Start all nodes with --cluster-secret-file, and remove --peer-tls optional.',
  ],
  [
    /^default-user-unlocked$/,
    'The default user has full access on this node, because of --unlock-default-user.',
    'When an administrator can log in again, start the node without --unlock-default-user.',
  ],
  [
    /^needs-one-partition$/,
    'A client uses scripts or commands that span partitions. ' +
      'A cluster refuses some of them, and runs the others much more slowly.',
    '"caskade doctor" lists them, with the remedy: a hash tag, or --partitions 1.',
  ],
  [
    /^background save failed$/,
    'A backup has failed.',
    'Check the free space and the permissions of the backup directory, then try again.',
  ],
]

export const generalAdvice =
  'Read the log of the node around this time. If it happens again, report it with these lines.'
