import type { CommandStore, PartitionStore } from '@caskade/cluster'
import type { ListableStore } from '@caskade/engine/internal'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { Effects } from '../keyspace/effects.js'
import type { Partitions } from '../routing/partitions.js'
import type { PublishedMessage } from '../routing/published-message-format.js'
import type { CollectionDeps } from './collections/collection-deps.js'
import type { ReplyWriter } from './reply-writer.js'
import type { ScanCursors } from './scan-cursors.js'

/* What command bodies can use. It is the same on every route, including the thread for large commands. */

/** All that a command over keys may use besides its arguments. */
export interface CommandContext {
  /** Has at least the keys of the command. */
  readonly store: CommandStore
  /** Milliseconds since the epoch, by which records expire. */
  readonly clock: () => number
  /** The time of writing. It is read from `clock` once for several commands. */
  readonly now: number
  readonly valueBytesMax: number
  readonly counters: { keyspaceHits: number; keyspaceMisses: number }
  readonly scripts: ScriptRunner
  readonly collections: CollectionDeps
  /** In a cluster of several nodes: where the command runs. */
  readonly partition?: number
  /** How many the cluster has. Absent: this node can have no others. */
  readonly partitionCount?: number | undefined
}

/** The context of commands at the leader of a partition. One serves them all, one after another. */
export class LeaderContext implements CommandContext {
  store!: PartitionStore
  readonly clock = (): number => this.store.nowMs
  now = 0
  readonly valueBytesMax: number
  readonly counters: CommandContext['counters']
  readonly scripts: ScriptRunner
  readonly collections: CollectionDeps
  partition = 0
  readonly partitionCount: number | undefined

  constructor(node: Pick<CommandContext, 'valueBytesMax' | 'counters' | 'scripts' | 'collections' | 'partitionCount'>) {
    this.valueBytesMax = node.valueBytesMax
    this.counters = node.counters
    this.scripts = node.scripts
    this.collections = node.collections
    this.partitionCount = node.partitionCount
  }

  /** For the next command. */
  enter(store: PartitionStore, partition: number): this {
    this.store = store
    this.partition = partition
    this.now = store.nowMs
    this.collections.budget?.begin(store)
    return this
  }
}

/** Distinguishes EVAL, EVALSHA and their read-only forms. */
export interface ScriptKind {
  readonly bySha: boolean
  readonly writes: boolean
}

export interface ScriptRunner {
  /** Runs the script that `args` contains or names, and writes its reply. */
  evaluate(kind: ScriptKind, context: CommandContext, args: CommandArguments, keyCount: number, out: ReplyWriter): void
}

/** All that SELECT, PUBLISH and the listing commands may use inside a script or an EXEC. */
export interface KeylessContext {
  readonly node: KeylessNode
  database: number
  /** A script or an EXEC is running the command. */
  readonly inExecOrScript: boolean
}

export interface KeylessNode {
  readonly store: ListableStore
  readonly cursors: Pick<ScanCursors, 'remember' | 'find' | 'restartsLeft'>
  readonly effects: Effects
  readonly pubsub: {
    readonly isFull: boolean
    readonly channels: { receivers(message: PublishedMessage): number }
    publish(message: PublishedMessage): number
  }
  readonly router: { readonly route: { readonly messageBytesMax: number } }
  /** Undefined if this node cannot join a cluster. */
  readonly partitions: Pick<Partitions, 'count' | 'isStartingMember'> | undefined
  /** Monotonic time in milliseconds. */
  readonly monotonic: () => number
  readonly random: () => number
  /** Incremented by each use of a database other than 0. INFO resets it to 0 when it finds those databases empty. */
  databaseUses: number
}
