/**
 * Explanation and advice for log events, as shown on the admin page. The first matching pattern wins. `{node}` stands
 * for the node that the event is about.
 */
export const adviceByEvent: [event: RegExp, text: string, advice: string][] = [
  [
    /^verdict (dead|left)$|^peer-not-reached$/,
    'Could not reach {node}.',
    'If it is still dead, check its machine and its log, and start it with the same data directory. It then gets what it has missed.',
  ],
  [
    /^(peer|join|frame)-refused$/,
    'A connection or a message between nodes was refused.',
    'Check that all nodes have the same password and version, and that no client uses the port for other nodes.',
  ],
  [
    /^peer-tls-refused$/,
    'A caller at the port for other nodes was refused: it uses no TLS, or another secret.',
    'Give all nodes the same --cluster-secret-file. While a running cluster changes over, add --peer-tls optional.',
  ],
  [
    /^tls-refused$/,
    'A client was refused at a TLS port.',
    'The log has the reason and the address. Check that the client uses TLS, and its certificates.',
  ],
  [
    /^certificate-not-reloaded$/,
    'The files of the certificate are of no use. The old certificate stays until the node ends.',
    'Mend the files before the next start: the node would refuse them.',
  ],
  [
    /^etcd-unusable$/,
    'The node could not use etcd. Meanwhile a dead leader gets no successor.',
    'Check etcd, and restart no node until it works. "caskade status" shows the reason.',
  ],
  [
    /^peer-port-taken$/,
    'The port for other nodes is taken, so none can join.',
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
    'The process may open no more files.',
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
    'The copies of a partition differ, and the scrub has changed none of them.',
    'Run "caskade check --cluster", and write or delete the keys that it names.',
  ],
  [
    /^(store-damaged|journal-damaged|repaired|copies-differ|scrub-ended)$/,
    'Damage was found. The damaged node learns its records again from the other owners, if there are any.',
    'Check its disk. Stop no other node until "caskade status" shows all copies.',
  ],
  [
    /^state-(damaged|set-aside)$/,
    'The own state of the node was damaged. It joins again as a new member.',
    'Check its disk. Delete lost/member in its data directory when "caskade status" shows all copies.',
  ],
  [
    /^records-kept$/,
    'The node has saved its records under lost/, because they may include writes that the cluster has lost.',
    'Load what is missing, then delete the directory. The runbook for a damaged member has the steps.',
  ],
  [
    /^records-not-kept$/,
    'The node must save its records under lost/ before they are replaced, and cannot. Its partitions wait.',
    'Check the free space and the permissions of its data directory.',
  ],
  [
    /^store-behind$/,
    'The store had lost its newest writes. They were applied again from the journal.',
    'Check the disk, unless the machine has lost power.',
  ],
  [
    /^backlog-dropped$/,
    'The writes that an absent node lacks are no longer kept. It will get new copies of its partitions.',
    'Expect it to take longer to catch up. For the next time, raise backlog-bytes-max or free disk space.',
  ],
  [
    /^(only-copy-damaged|damage-not-removed)$/,
    'A file is damaged, and does not heal by itself.',
    'Check the disk and its free space. The runbook for a damaged member has the steps.',
  ],
  [
    /^history-not-trimmed$/,
    'Old changes could not be removed from the history. The node tries again.',
    'Check the free space of the data directory, and in a cluster that most nodes are alive.',
  ],
  [
    /^(index-not-built|pages-not-removed|keys-not-evicted)$/,
    'A background task has failed. The node tries again.',
    'See its last error under Storage. Check the free disk space, and in a cluster that most nodes are alive.',
  ],
  [
    /^lfu-runs-as-lru$/,
    'An LFU eviction policy is set, but the least recently used keys are evicted.',
    'Set maxmemory-policy to allkeys-lru or volatile-lru, which do the same.',
  ],
  [
    /^scrub-not-noted$/,
    'The node could not note the progress of the scrub.',
    'Check the free space and the permissions of the data directory.',
  ],
  [/^tables-set-aside$|CASKADE_CORRUPTION/, 'A file is damaged.', 'Check the disk, and run "caskade check --cluster".'],
  [
    /^records-discarded$/,
    'Damaged records of a multi-master bucket were discarded, and are fetched from the other owners.',
    'Check the disk. Records of which this node had the only copy are lost.',
  ],
  [
    /^deleted-values-removed$/,
    'Damage had uncovered deleted values of a multi-master bucket. They were removed again.',
    'Check the disk.',
  ],
  [
    /^collection-stopped$/,
    'A node is away, so deleted and expired records of multi-master buckets stay on the disks.',
    'Start it, or run "caskade node remove". After --away-max-seconds it is removed automatically.',
  ],
  [
    /^recopy-held$/,
    'A node is dead, or was, and the cluster cannot make new copies by itself.',
    '"caskade status" says why. Start the node, or replace it.',
  ],
  [
    /^copies-paused$/,
    "The disk is nearly full, so the node takes no more copies of partitions. Clients' writes go on.",
    'Free space or enlarge the disk, and the copies resume by themselves.',
  ],
  [
    /^away-too-long$/,
    'A node was away for longer than --away-max-seconds, and is being removed.',
    'Add a node with an empty data directory in its place.',
  ],
  [
    /^(tail-cut|segment-dropped)$/,
    'The end of the log was incomplete, and was removed at the start.',
    'This is expected after a crash. To keep all acknowledged writes in a power cut too, use --durability sync.',
  ],
  [
    /^records-corrupt$/,
    'Two different writes in a multi-master bucket have the same identity. Only the later one is kept.',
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
    'Another node has accepted writes while it was cut off, with a clock that was far behind. Repair spreads them.',
    'No write is lost. Check the clock of that node with "caskade doctor".',
  ],
  [
    /^nodes-given-up$/,
    'Lost nodes were given up. Acknowledged writes may be lost with them.',
    'The log of this node lists the partitions. Keep the old machines switched off, and add new nodes.',
  ],
  [
    /^warmup-failed$/,
    'A table could not be loaded and verified in the background. Reads verify its blocks themselves.',
    'The log has the reason. If the table is damaged, a member of a cluster heals it, and a node alone needs a repair.',
  ],
  [
    /^node-unfit$/,
    'This node is unfit, and hands its leadership to the others.',
    '"caskade status" names the reason. Stop no other node meanwhile.',
  ],
  [
    /^link-broken$/,
    'This node hears another one only through a third node, which relays their messages.',
    '"caskade status" names the link. Check the firewall and the route between the two nodes.',
  ],
  [
    /^clock-differs$/,
    'The clock of this node differs from those of the others. Unless they outvote it, records expire at wrong times.',
    'Stop the node, set the clock of its machine, and start it again.',
  ],
  [
    /^(keydir|hint)-unusable$/,
    'A saved index could not be used, and was built again.',
    'No record is lost. If it happens again, check the disk.',
  ],
  [
    /CASKADE_UNAVAILABLE/,
    'A request was not run: its key had no leader or was locked for too long, or a node was too busy.',
    'If nodes are dead, start them. The client can send the request again.',
  ],
  [
    /CASKADE_UNCERTAIN/,
    'A write got no answer. It may have been made or not.',
    'Look for dead nodes. The client should read the key before it writes again.',
  ],
  [
    /use too much memory/,
    'A client was disconnected, because all clients together used too much memory.',
    'Find clients with very long pipelines or unread replies with CLIENT LIST.',
  ],
  [
    /^login-refused$/,
    'A client has sent a wrong name or password, or its user is switched off.',
    'The log has the address of the client. If you do not know it, close the ports to it.',
  ],
  [
    /^access-refused$/,
    'A user has asked for something without the right for it.',
    'ACL LOG tells the user, the command and the key. "caskade user list" shows the rights.',
  ],
  [
    /^users-without-secret$/,
    'This cluster has users, but whoever knows the password can join it as a node.',
    'Start all nodes with --cluster-secret-file, and without --peer-tls optional.',
  ],
  [
    /^default-user-unlocked$/,
    'The user default may do everything at this node.',
    'When an administrator can log in again, start the node without --unlock-default-user.',
  ],
  [
    /^needs-one-partition$/,
    'A program does something that a cluster with many partitions refuses, or runs far slower.',
    '"caskade doctor" names it, and the way out: a hash tag, or --partitions 1.',
  ],
  [
    /^background save failed$/,
    'A backup has failed.',
    'Check the free space and the permissions of the backup directory, then try again.',
  ],
]

export const generalAdvice =
  'Read the log of the node around this time. If it happens again, report it with these lines.'
