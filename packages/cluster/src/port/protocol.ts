import type { Topology } from './topology.js'

/*
 * The cluster protocol determines which formats the nodes may send and store. Each release supports several protocols
 * and uses the one in the topology, so old and new releases can form one cluster. `caskade upgrade finish` raises the
 * protocol, and nothing lowers it. See docs/runbooks/rolling-upgrade.md.
 */

/** The range of protocols that this release supports. It includes those of the previous release. */
export const lowestProtocol = 11
export const highestProtocol = 12
/** The release that has introduced `lowestProtocol`. */
export const lowestProtocolRelease = '0.6.0'

export const protocolOf = (topology: Pick<Topology, 'protocol'>): number => topology.protocol ?? lowestProtocol

interface ProtocolGate {
  /** The first protocol version that has the feature. It must not change once the feature has been released. */
  readonly protocol: number
  /** Description that `caskade upgrade status` shows to operators. A gate without a text is not listed. */
  readonly text?: string
}

/**
 * Feature gates: the minimum protocol of each feature, oldest first. A new gate gets the protocol of the unreleased
 * version.
 * Check a gate with `protocolOf(topology) >= gates.NAME.protocol`. test/tidy.test.ts rejects literal protocol numbers
 * elsewhere.
 */
export const gates = {
  /**
   * A replica with corrupt records but a complete log counts towards the quorum of a new leader. This needs the journal
   * format of the `blocks` feature, so both are enabled together.
   */
  damagedVotes: {
    protocol: 6,
    text:
      'A node with damaged records takes part in choosing the next leader, so its partitions stay available ' +
      'while another node is down.',
  },
  blocks: { protocol: 6, text: 'Writes are replicated in blocks, which takes much less CPU time.' },
  collections: { protocol: 6, text: 'Hashes, lists, sets, sorted sets and streams can be created.' },
  /**
   * The topology stores the catalog (index and change history settings), and the number of partitions is configurable.
   */
  catalog: { protocol: 6, text: 'History can be switched on, for change streams.' },
  tlsAddresses: {
    protocol: 6,
    text: 'Clients with TLS learn the TLS ports of all nodes, and go straight to the leaders.',
  },
  /** Nodes exchange node info in the handshake, to bootstrap or discover a cluster. */
  cards: { protocol: 6 },
  /**
   * A forwarded command can carry an idempotency token, so that its outcome can be looked up after a failover. The
   * token consists of a reusable slot number (called a lane) and a counter.
   */
  lanes: { protocol: 6 },
  /** EVALSHA is forwarded without the source of the script. */
  scriptsBySha: { protocol: 6 },
  /** Scripts can fetch undeclared keys from other partitions. */
  undeclaredKeys: { protocol: 6 },
  /** Member stores use manifest version 3, which releases without this protocol refuse to open. */
  manifestV3: { protocol: 7 },
  /**
   * From this protocol version on, a comment line in the cluster's secret file is not accepted as a secret. Under
   * earlier versions it is.
   */
  secretComments: { protocol: 7 },
  longFrames: { protocol: 7, text: 'Nodes can send each other commits and records of more than 32 MiB.' },
  /**
   * When a leader sends a script back to the forwarding node, to be run as a transaction, it also rejects the commands
   * pipelined behind the script, so that they cannot overtake it.
   */
  handBack: {
    protocol: 7,
    text: 'In a pipeline, commands no longer wait for a script in their partition that uses undeclared keys.',
  },
  /**
   * Change stream cursors identify their timeline: the stretch of history between two restarts. Older nodes would
   * misread such cursors.
   */
  timelines: {
    protocol: 7,
    text: 'Change streams and backups detect a cluster that was restored from copies of its directories.',
  },
  /**
   * The change history records the periods in which a node's clock ran ahead of the other members' clocks. Enabled
   * together with the `timelines` feature.
   */
  clocksAhead: { protocol: 7, text: 'Backups detect clocks that were ahead while their runner was stopped.' },
  redisCommands: { protocol: 7, text: 'HyperLogLogs work inside MULTI, and Redis clients may read the empty key.' },
  largeCommands: {
    protocol: 7,
    text: 'Commands over large collections, long scripts and scripts with many undeclared keys work.',
  },
  eviction: { protocol: 7, text: 'Eviction can be switched on, with maxmemory.' },
  /**
   * A member that stays down can be marked `out`, which re-replicates its partitions. A maintenance window prevents
   * that.
   */
  recopy: {
    protocol: 7,
    text: 'If a node is dead for --recopy-after-seconds, its partitions are re-replicated on the others.',
  },
  /** Nodes ask each other whether their disks are full. */
  fullDisks: { protocol: 8, text: 'A full disk on one node no longer truncates the history of the cluster.' },
  /** Member stores use manifest version 4, which releases without this protocol refuse to open. */
  manifestV4: { protocol: 8 },
  /**
   * Members send each other their health status and the time on their clocks. Each member also stores on disk how often
   * it has crashed.
   */
  health: {
    protocol: 8,
    text: 'An unhealthy node transfers its leadership, and the majority overrules a wrong clock.',
  },
  /** Enables journal version 3 and the messages that repair key ranges. */
  rangeRepair: { protocol: 8, text: 'Damaged blocks are repaired in place, even if every replica has some.' },
  backlog: { protocol: 8, text: 'A node that returns fetches only the writes that it has missed.' },
  /**
   * Enables the additions for operations that all leaders run in parallel over a key range: splitting the work into
   * subtasks, commands that a leader runs only while their subtask's lease is valid (`commandKind.leased`), filters in
   * range scans, and the `pagePending` message.
   */
  rangeJobs: {
    protocol: 8,
    text: 'All leaders count, clear, filter and index their own keys at once, and a clear survives a failover.',
  },
  /** Eviction requests can specify a ranking other than LRU. */
  evictionRankings: {
    protocol: 8,
    text: 'The eviction policies volatile-ttl, volatile-random and allkeys-random no longer run as LRU.',
  },
  /** The topology stores the cyclic order of members from which replica sets are formed (`Topology.circle`). */
  copysets: {
    protocol: 8,
    text: 'Membership changes move partitions towards copysets, so that a node replicates to few peers.',
  },
  /** Leaders serve the forwarded command that reads a page of a collection's members. */
  memberPages: { protocol: 8, text: 'The admin page shows the members of collections.' },
  /** Member stores use manifest version 5, which releases without this protocol refuse to open. */
  manifestV5: { protocol: 9 },
  /**
   * Changing the replication factor is gated because older releases assume three replicas when they report status and
   * repair corruption.
   */
  replicationFactor: { protocol: 9, text: 'The replication factor can be changed, with "caskade replicas".' },
  /**
   * Allows a cluster, including a new one, to have three consensus voters instead of five. Spreading the voters across
   * zones when they change works under every protocol version.
   */
  fewerVoters: { protocol: 9, text: 'The cluster uses three voters if a majority of five would be in one zone.' },
  relay: { protocol: 9, text: 'If the link between two nodes is broken, a third node relays their messages.' },
  /** A forwarded write can carry all siblings of a key. */
  recordCopies: { protocol: 9, text: 'Restores and imports can write keys with more siblings than siblingsMax.' },
  /** Enables the `bucket-scan` and `bucket-compare` requests, and scatter-gather jobs over multi-master buckets. */
  bucketJobs: { protocol: 9, text: 'All nodes count, clear, export and back up multi-master buckets at once.' },
  /**
   * Enables the `SaveRecords` message, which asks a replica to back up its store before its records are replaced, and
   * the `PrepareAck.hasSavedRecords` flag, which confirms that backup.
   */
  keptRecords: {
    protocol: 9,
    text: 'A node with a damaged journal saves its records under lost/ if they may be the last copy of some writes.',
  },
  /**
   * Anti-entropy responses state whether the replica is intact. Also, corruption repair can hide a value that some
   * replicas report as deleted while the others cannot tell. The value moves to the node's metadata, where reads do not
   * find it, and is removed once all replicas confirm the deletion.
   */
  refetchWithoutDead: {
    protocol: 9,
    text: 'Damaged multi-master records are fetched from an intact replica while another one is dead.',
  },
  /** Member stores use manifest version 6, which releases without this protocol refuse to open. */
  manifestV6: { protocol: 10 },
  /** The topology stores a changing bucket's earlier settings (`BucketChange.from`). */
  bucketTakeBack: {
    protocol: 10,
    text: "An unfinished change of a bucket's N can be reverted while nodes are dead.",
  },
  /**
   * Every member replies to the `generation` message, so a starting node waits for those replies. Older releases skip
   * the message.
   */
  generations: { protocol: 10, text: 'A restarted node serves only once the others have confirmed its disk.' },
  /** Every member mints above all fences, so fences and repaired times may advance while they lie in the future. */
  fenceClock: {
    protocol: 10,
    text: 'Deleted multi-master records are collected even after a clock has left timestamps in the future.',
  },
  /** Every member answers the `disk-usage` request. Older releases send an empty response. */
  diskUsage: { protocol: 10 },
  /** Enables the request that runs a conditional write at a leader, its reservation record, and `ConditionalMint`. */
  bucketConditions: {
    protocol: 10,
    text: 'Conditions, and commands such as INCR and SET NX, work in multi-master buckets.',
  },
  /** The longest prefix decides a key's bucket, a prefix may be empty, and a strong bucket may be inactive. */
  nestedBuckets: { protocol: 10, text: 'Bucket prefixes may nest, and the default bucket can be multi-master.' },
  smallQuorums: { protocol: 10, text: 'A multi-master bucket may have quorums with R + W <= N.' },
  /** Enables the messages `readBlock`, `writeBlock` and `blockReply`, and writes with `replacesAll`. */
  packedRequests: {
    protocol: 10,
    text: 'Requests to multi-master buckets travel in blocks, which takes less CPU time.',
  },
  /** Enables the marks of unpublished changes, their messages, and multi-master states in the history. */
  publication: { protocol: 10, text: 'Change streams and continuous backups include multi-master buckets.' },
  /** Member stores use manifest version 7, which releases without this protocol refuse to open. */
  manifestV7: { protocol: 11 },
  /** Enables resets with a key scope, the record of an owed reset, and the request for each bucket's publication lag. */
  bucketScopes: {
    protocol: 11,
    text: 'A change stream gets the resets of only its own buckets, and its snapshot waits only for them.',
  },
  /** Replicas answer with the status `unverified` while they may have forgotten acknowledged writes. */
  unverifiedReplicas: {
    protocol: 11,
    text: 'After a power cut of one replica, multi-master reads and conditional writes miss no acknowledged write.',
  },
  /** A replica refuses a change of expiry that has missed one of its writes, and the minter withdraws that change. */
  checkedRewrites: { protocol: 11, text: 'A change of expiry that a stalled node delivers late revives no value.' },
  /** Enables conditional writes that consist of a pipeline, whose commands may be scripts and EXECs. */
  bucketScripts: {
    protocol: 11,
    text: 'Scripts and MULTI can write one multi-master key, and commands such as INCR on one key share their round trips.',
  },
  /** Enables index entries in the store of multi-master records, and the requests for them. */
  bucketIndexes: { protocol: 11, text: 'Multi-master buckets can have secondary indexes.' },
  /** A new cluster evens out its members' loads through chains of more than two transfers. */
  longBalanceChains: { protocol: 11 },
  /** Member stores use manifest version 8, which releases without this protocol refuse to open. */
  manifestV8: { protocol: 12 },
  /** Enables the request that syncs a node's multi-master records. */
  bucketWaits: { protocol: 12, text: 'WAIT and WAITAOF count all replicas of multi-master writes.' },
  /** The catalog can mark an unfinished restore, during which every node refuses clients. */
  closedRestore: { protocol: 12, text: 'A cluster refuses clients while a backup is restored into it.' },
} as const

/** A fix or feature that operators get when the cluster reaches `protocol`. */
export type ProtocolFix = Required<ProtocolGate>

/** Returns the fixes and features that are still disabled in a cluster at `protocol`. */
export const waitingMends = (protocol: number): ProtocolFix[] =>
  Object.values<ProtocolGate>(gates).filter(
    (gate): gate is ProtocolFix => gate.protocol > protocol && gate.text !== undefined,
  )
