import type { CommandStore } from '@caskade/cluster'
import type { PartitionStore } from '@caskade/cluster/internal'
import type { ListableStore } from '@caskade/engine/internal'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { Effects } from '../keyspace/effects.js'
import type { LocalMember } from '../routing/member/local-member.js'
import type { PublishedMessage } from '../routing/member/published-message-format.js'
import type { CollectionDeps } from './collections/collection-deps.js'
import type { ReplyWriter } from './reply-writer.js'
import type { ScanCursors } from './scan-cursors.js'

/*
 * The interfaces that command handlers can use. They are the same wherever a command runs: on a standalone node, in a
 * cluster, or in the worker thread for offloaded commands.
 */

/** Everything that the handler of a command with keys may use, besides its arguments. */
export interface CommandContext {
  /** The store to run on. It contains at least the command's keys. */
  readonly store: CommandStore
  /** Returns the current Unix time in milliseconds, against which record expiries are checked. */
  readonly clock: () => number
  /** How far `clock` is ahead of the clock by which clients see and give times. */
  readonly time: { readonly offsetMs: number }
  /** The timestamp for writes, in Unix milliseconds. It is read from `clock` once for several commands. */
  readonly now: number
  readonly valueBytesMax: number
  readonly counters: { keyspaceHits: number; keyspaceMisses: number }
  readonly scripts: ScriptRunner
  readonly collections: CollectionDeps
  /** The partition in which the command runs. Set only in a cluster of several nodes. */
  readonly partition?: number
  /** The number of partitions in the cluster. Undefined if this node cannot join a cluster. */
  readonly partitionCount?: number | undefined
  /** Set only at a leader. */
  readonly localMember?: Partial<Pick<LocalMember, 'partitionCount' | 'hasMovedSince'>> | undefined
}

/** The context of commands that run at a partition's leader. One object is reused for all commands. */
export class LeaderContext implements CommandContext {
  store!: PartitionStore
  readonly clock = (): number => this.store.nowMs
  readonly time: CommandContext['time']
  now = 0
  readonly valueBytesMax: number
  readonly counters: CommandContext['counters']
  readonly scripts: ScriptRunner
  readonly collections: CollectionDeps
  partition = 0
  readonly partitionCount: number | undefined
  readonly localMember: CommandContext['localMember']

  constructor(
    node: Pick<
      CommandContext,
      'time' | 'valueBytesMax' | 'counters' | 'scripts' | 'collections' | 'partitionCount' | 'localMember'
    >,
  ) {
    this.time = node.time
    this.valueBytesMax = node.valueBytesMax
    this.counters = node.counters
    this.scripts = node.scripts
    this.collections = node.collections
    this.partitionCount = node.partitionCount
    this.localMember = node.localMember
  }

  /** Prepares this context for the next command, and resets the leader's time budget. */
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

/**
 * Everything that SELECT, PUBLISH and key-enumerating commands such as KEYS and SCAN may use inside a script or an
 * EXEC.
 */
export interface KeylessContext {
  readonly node: KeylessNode
  database: number
  /** Whether a script or an EXEC is running the command. */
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
  /** This node as a member of its cluster, or `undefined` if this node cannot join a cluster. */
  readonly localMember: Pick<LocalMember, 'partitionCount' | 'isStartingMember'> | undefined
  /** Monotonic time in milliseconds. */
  readonly monotonic: () => number
  readonly random: () => number
  /**
   * Counts the uses of Redis databases other than 0. While the count is 0, INFO can skip measuring those databases.
   * INFO resets the count to 0 when it finds them empty.
   */
  databaseUses: number
}
