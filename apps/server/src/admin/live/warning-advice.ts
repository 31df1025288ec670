/**
 * Explanation and advice for log events, as shown on the admin page. The first matching pattern wins. `{node}` stands
 * for the node that the event is about.
 */
export const adviceByEvent: [event: RegExp, text: string, advice: string][] = [
  [
    /^verdict (dead|left)$|^peer-not-reached$/,
    'Could not reach {node}.',
    'If it is still dead, check its machine and its log, and start it with the same data directory. ' +
      'It then catches up on the writes that it has missed.',
  ],
  [
    /^(peer|join|frame)-refused$/,
    'A connection or a message between nodes was refused.',
    'Check that all nodes have the same password and version, and that no client uses the peer port.',
  ],
  [
    /^peer-tls-refused$/,
    'A connection to the peer port was refused: it uses no TLS, or another cluster secret.',
    'Give all nodes the same --cluster-secret-file. While you migrate a running cluster, add --peer-tls optional.',
  ],
  [
    /^tls-refused$/,
    'A client was refused at a TLS port.',
    'The log has the reason and the address. Check that the client uses TLS, and its certificates.',
  ],
  [
    /^certificate-not-reloaded$/,
    'The new certificate files are invalid. The old certificate stays in use until the node stops.',
    'Fix the files before the next start: the node would refuse to start with them.',
  ],
  [
    /^etcd-unusable$/,
    'The node could not use etcd. Until it can, a dead leader is not replaced.',
    'Check etcd, and restart no node until it works. "caskade status" shows the reason.',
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
    'The limit of open files allows too few client connections.',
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
    'Check the disk, then restart the node. Until then it may only answer reads.',
  ],
  [
    /^(strong-storage-failed|strong-not-started|topology-not-stored|cluster-not-begun|segment-not-prepared)$/,
    'The node could not write one of its files.',
    'Check the free space and the permissions of the data directory.',
  ],
  [
    /^space-not-reclaimed$/,
    'A compaction of deleted records has failed.',
    'It is tried again. Check the free space, and run "caskade check --cluster".',
  ],
  [
    /^copies-not-replaced$/,
    'The replicas of a partition differ, and the scrub could not repair them.',
    'Run "caskade check --cluster", and write or delete the keys that it names.',
  ],
  [
    /^(store-damaged|journal-damaged|repaired|copies-differ|scrub-ended)$/,
    'Damage was found. The damaged node fetches its records again from the other replicas, if there are any.',
    'Check its disk. Stop no other node until "caskade status" shows all copies.',
  ],
  [
    /^state-(damaged|set-aside)$/,
    'The cluster state of the node was damaged. It joins again as a new member.',
    'Check its disk. Delete lost/member in its data directory when "caskade status" shows all copies.',
  ],
  [
    /^records-kept$/,
    'The node has saved its records under lost/, because they may include writes that the cluster has lost.',
    'Load what is missing, then delete the directory. The runbook for a damaged member has the steps.',
  ],
  [
    /^records-not-kept$/,
    'The node cannot save its records under lost/, which it must do before they are replaced. ' +
      'Its partitions wait.',
    'Check the free space and the permissions of its data directory.',
  ],
  [
    /^store-behind$/,
    'The store had lost its newest writes. They were applied again from the journal.',
    'Check the disk, unless the machine has lost power.',
  ],
  [
    /^backlog-dropped$/,
    'The writes that an absent node has missed are no longer kept. It will need full snapshots of its partitions.',
    'Expect it to take longer to catch up. For the next time, raise backlog-bytes-max or free disk space.',
  ],
  [
    /^(only-copy-damaged|damage-not-removed)$/,
    'A file is damaged, and cannot be repaired automatically.',
    'Check the disk and its free space. The runbook for a damaged member has the steps.',
  ],
  [
    /^history-not-trimmed$/,
    'Old changes could not be removed from the history. The node tries again.',
    'Check the free space of the data directory. In a cluster, also check that a majority of the nodes is alive.',
  ],
  [
    /^(index-not-built|pages-not-removed|keys-not-evicted)$/,
    'A background task has failed. The node tries again.',
    'See its last error under Storage. Check the free disk space. ' +
      'In a cluster, also check that a majority of the nodes is alive.',
  ],
  [
    /^lfu-runs-as-lru$/,
    'An LFU eviction policy is set, but the least recently used keys are evicted.',
    'Set maxmemory-policy to allkeys-lru or volatile-lru, which do the same.',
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
    'Check the disk. Records of which this node had the only copy are lost.',
  ],
  [
    /^deleted-values-removed$/,
    'Damage had made deleted values of a multi-master bucket reappear. They were removed again.',
    'Check the disk.',
  ],
  [
    /^collection-stopped$/,
    'A node is down, so deleted and expired records of multi-master buckets stay on disk.',
    'Start it, or run "caskade node remove". After --away-max-seconds it is removed automatically.',
  ],
  [
    /^recopy-held$/,
    'A node is or was dead, and the cluster cannot re-replicate its partitions automatically.',
    '"caskade status" says why. Start the node, or replace it.',
  ],
  [
    /^copies-paused$/,
    'The disk is nearly full, so the node accepts no more copies of partitions. Client writes still work.',
    'Free space or enlarge the disk, and the copies resume by themselves.',
  ],
  [
    /^away-too-long$/,
    'A node was down for longer than --away-max-seconds, and is being removed.',
    'Add a node with an empty data directory in its place.',
  ],
  [
    /^(tail-cut|segment-dropped)$/,
    'The end of the log was incomplete, and was removed at the start.',
    'This is expected after a crash. To keep all acknowledged writes in a power cut too, use --durability sync.',
  ],
  [
    /^records-corrupt$/,
    'Two different writes in a multi-master bucket have the same write id (dot). Only the later one is kept.',
    'Check whether a node runs on a copy of a data directory. If none does, report this as a bug.',
  ],
  [
    /^writes-may-be-lost$/,
    'The latest writes of a partition may be lost.',
    'Check the latest writes of your application. With --durability sync they survive a power cut of several machines.',
  ],
  [
    /^old-copy-detected$/,
    'This node has started on an old copy of its disk. It fetches what it has missed from the other nodes.',
    'Writes that no other node has are lost: "caskade status" says whether there may be any.',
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
    'The log of this node lists the partitions. Keep the old machines switched off, and add new nodes.',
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
    '"caskade status" names the reason. Stop no other node meanwhile.',
  ],
  [
    /^link-broken$/,
    'This node reaches another one only through a third node, which relays their messages.',
    '"caskade status" names the link. Check the firewall and the route between the two nodes.',
  ],
  [
    /^clock-differs$/,
    'The clock of this node differs from those of the others, so records may expire at wrong times. ' +
      '"caskade status" says whether the node uses their time instead.',
    'Stop the node, set the clock of its machine, and start it again.',
  ],
  [
    /^(keydir|hint)-unusable$/,
    'A saved index could not be used, and was rebuilt.',
    'No record is lost. If it happens again, check the disk.',
  ],
  [
    /CASKADE_UNAVAILABLE/,
    'A request was not run: its key had no leader or was locked for too long, or a node was too busy.',
    'If nodes are dead, start them. The client can send the request again.',
  ],
  [
    /CASKADE_UNCERTAIN/,
    'A write got no answer. It may or may not have been applied.',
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
    'This cluster has users, but whoever knows the password can join it as a node.',
    'Start all nodes with --cluster-secret-file, and without --peer-tls optional.',
  ],
  [
    /^default-user-unlocked$/,
    'The default user is unlocked, and has full access on this node.',
    'When an administrator can log in again, start the node without --unlock-default-user.',
  ],
  [
    /^needs-one-partition$/,
    'A client uses scripts or commands that span partitions, which a cluster refuses or runs much more slowly.',
    '"caskade doctor" names the feature, and the remedy: a hash tag, or --partitions 1.',
  ],
  [
    /^background save failed$/,
    'A backup has failed.',
    'Check the free space and the permissions of the backup directory, then try again.',
  ],
]

export const generalAdvice =
  'Read the log of the node around this time. If it happens again, report it with these lines.'
