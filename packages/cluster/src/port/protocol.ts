import type { Topology } from './topology.js'

/*
 * The protocol of a cluster says which bytes its nodes may send and store. A program speaks several protocols, and uses that
 * of the topology, so that old and new programs form one cluster. `caskade upgrade finish` raises the number, and nothing
 * lowers it: docs/runbooks/rolling-upgrade.md.
 */

/** The protocols that this program speaks. They include those of the release before. */
export const lowestProtocol = 5
export const highestProtocol = 9

/** The protocol of a topology that names none. */
export const implicitProtocol = 5

export const protocolOf = (topology: Pick<Topology, 'protocol'>): number => topology.protocol ?? implicitProtocol

interface ProtocolGate {
  /** The first protocol with the feature. It never changes once it is released. */
  readonly protocol: number
  /** What `caskade upgrade status` lists for operators. A gate without a text is not listed. */
  readonly text?: string
}

/**
 * Every feature that waits for a protocol, oldest first. A new gate gets the protocol of the unreleased version.
 * Check one with `protocolOf(topology) >= gates.NAME.protocol`: test/tidy.test.ts rejects literal numbers elsewhere.
 */
export const gates = {
  /** Takes effect with `blocks`, whose journal format it needs. */
  damagedVotes: {
    protocol: 6,
    text: 'A node with damaged records helps to choose the next leader, so its partitions go on while another node is away.',
  },
  blocks: { protocol: 6, text: 'Writes are replicated in blocks, which takes much less processor time.' },
  collections: { protocol: 6, text: 'Hashes, lists, sets, sorted sets and streams can be created.' },
  /** The catalog in the topology, and a configurable number of partitions. */
  catalog: { protocol: 6, text: 'History can be switched on, for change streams.' },
  tlsAddresses: {
    protocol: 6,
    text: 'Clients with TLS learn the TLS ports of all nodes, and go straight to the leaders.',
  },
  /** Nodes exchange cards in the handshake, to found or find a cluster. */
  cards: { protocol: 6 },
  /** Forwarded commands can name a lane, which keeps them in order. */
  lanes: { protocol: 6 },
  /** EVALSHA is forwarded without the source of the script. */
  scriptsBySha: { protocol: 6 },
  /** Scripts can fetch undeclared keys from other partitions. */
  undeclaredKeys: { protocol: 6 },
  /** Member stores have manifest version 3, which programs without this protocol refuse. */
  manifestV3: { protocol: 7 },
  /** A comment in a secret file no longer authenticates a peer. */
  secretComments: { protocol: 7 },
  longFrames: { protocol: 7, text: 'Nodes can send each other commits and records of more than 32 MiB.' },
  /** A leader that hands a script back also refuses the commands that were sent after it. */
  handBack: {
    protocol: 7,
    text: 'In a pipeline, commands do not wait for the reply to a script of their partition that makes its own keys.',
  },
  /** Cursors name their timeline. Older nodes would misread them. */
  timelines: {
    protocol: 7,
    text: 'Change streams and backups notice it if the cluster is put back from copies of its directories.',
  },
  /** Takes effect with `timelines`. */
  clocksAhead: { protocol: 7, text: 'Backups learn of clocks that were ahead while their runner was away.' },
  redisCommands: { protocol: 7, text: 'HyperLogLogs work inside MULTI, and Redis clients may read the empty key.' },
  largeCommands: {
    protocol: 7,
    text: 'Commands over large collections, long scripts and scripts with many undeclared keys work.',
  },
  eviction: { protocol: 7, text: 'Eviction can be switched on, with maxmemory.' },
  /** Members can be out or in maintenance. */
  recopy: {
    protocol: 7,
    text: 'If a node is dead for --recopy-after-seconds, its partitions get new copies on the others.',
  },
  /** Nodes ask each other whether their disks are full. */
  fullDisks: { protocol: 8, text: 'The full disk of one node does not cut the history of the cluster.' },
  /** Member stores have manifest version 4, which programs without this protocol refuse. */
  manifestV4: { protocol: 8 },
  /** Members exchange health reports and clock readings, and store their number of crashes. */
  health: { protocol: 8, text: 'An unfit node gives up leadership, and a wrong clock is outvoted.' },
  /** Journal version 3, and the messages for ranges of keys. */
  rangeRepair: { protocol: 8, text: 'Damaged blocks are repaired in place, even if every replica has some.' },
  backlog: { protocol: 8, text: 'A node that returns fetches only the writes that it has missed.' },
  /** Subtasks of range jobs, leased commands, and filters and `pagePending` in listings. */
  rangeJobs: {
    protocol: 8,
    text: 'All leaders count, clear, filter and index their own keys at once, and a clear survives a failover.',
  },
  /** The orders for eviction walks can have a ranking. */
  evictionRankings: {
    protocol: 8,
    text: 'The eviction policies volatile-ttl, volatile-random and allkeys-random no longer run as LRU.',
  },
  /** The topology has the circle of the members. */
  copysets: {
    protocol: 8,
    text: 'Changes of members move partitions towards copysets, so that a node replicates to few peers.',
  },
  /** Leaders answer the forwarded command for a page of members. */
  memberPages: { protocol: 8, text: 'The admin page shows the members of collections.' },
  /** Member stores have manifest version 5, which programs without this protocol refuse. */
  manifestV5: { protocol: 9 },
  /** Older programs assume three replicas in their status, and when they repair damage. */
  replicationFactor: { protocol: 9, text: 'The replication factor can be changed, with "caskade replicas".' },
  /** Also for the first voters of a new cluster. Changes spread the voters over zones with any protocol. */
  fewerVoters: { protocol: 9, text: 'There are three voters where five would have their majority in one zone.' },
  relay: { protocol: 9, text: 'If the link between two nodes is broken, a third node relays their messages.' },
  /** A forwarded write can have all siblings of a key. */
  recordCopies: { protocol: 9, text: 'Restores and imports can write keys with more siblings than siblingsMax.' },
  /** The questions `bucket-scan` and `bucket-compare`, and subtasks of range jobs for buckets. */
  bucketJobs: { protocol: 9, text: 'All nodes count, clear, export and back up multi-master buckets at once.' },
  /** The message `keep`, and the flag `kept` in promises. */
  keptRecords: {
    protocol: 9,
    text: 'A node with a damaged journal saves its records under lost/ if they may be the last copy of some writes.',
  },
  /** Every owner says in its answers to pulls whether it is intact, and the metadata has hidden values. */
  refetchWithoutDead: {
    protocol: 9,
    text: 'Damaged multi-master records are fetched from an intact replica while another one is dead.',
  },
} as const

/** A fix or feature that operators get when the cluster reaches `protocol`. */
export type ProtocolFix = Required<ProtocolGate>

/** The fixes and features that are still off in a cluster with `protocol`. */
export const waitingMends = (protocol: number): ProtocolFix[] =>
  Object.values<ProtocolGate>(gates).filter(
    (gate): gate is ProtocolFix => gate.protocol > protocol && gate.text !== undefined,
  )
