import type { CommandStore } from '@caskade/cluster'
import type { FoundValue } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../keyspace/bucket-table.js'
import { CommandArguments } from '../keyspace/command-arguments.js'
import { keyHash } from '../keyspace/keys.js'
import { type Command, findCommand } from '../redis/command.js'
import { hasFirstKey, PipelinePrefetch } from '../redis/command-prefetch.js'
import { isCommandHeld } from '../redis/execution/held-commands.js'
import type { Pipeline } from '../redis/execution/pipeline-group.js'
import { featuresOf } from '../redis/sessions/fast-paths.js'
import type { Session } from '../redis/sessions/session.js'
import type { LocalMember } from '../routing/member/local-member.js'
import type { ParseResult, RespParser } from './resp-parser.js'

const batchMax = 32

/**
 * Up to 32 pipelined commands, which are parsed before the first one runs, so that the store can prefetch all their
 * keys together.
 *
 * All connections share one batch. A `RespConnection` that stops after command `i` must therefore rewind its parser to
 * `ends[i]`, and parse the remaining commands again later.
 */
export class CommandBatch implements Pipeline {
  count = 0
  hasFailedGroup = false
  features = 0
  readonly args: CommandArguments[] = Array.from({ length: batchMax }, () => new CommandArguments())
  /** The offset in the receive buffer at which each command ends. */
  readonly ends = new Int32Array(batchMax)
  /** The command table entry for each command's name, set by `prepare`. */
  readonly commands: (Command | undefined)[] = Array.from({ length: batchMax }, () => undefined)
  /** The database in which `prepare` has looked up the keys. */
  database = 0
  /** In a cluster, the partition of each command's first key if `prepare` has found that this node leads it, or -1. */
  readonly partitions = new Int32Array(batchMax)
  /** In a cluster, the multi-master bucket of each command's first key, if `prepare` has found one. */
  readonly buckets: (MultiMasterBucket | undefined)[] = Array.from({ length: batchMax }, () => undefined)
  /** The `keyHash` of each key that has an entry in `buckets`. */
  readonly keyHashes = new Int32Array(batchMax)
  /** The position of each command's first key in the store's lookup, or -1. */
  readonly #positions = new Int8Array(batchMax)
  readonly #prefetch = new PipelinePrefetch()
  #start = 0

  /** Returns the offset in the receive buffer at which command `index` begins. */
  startOf(index: number): number {
    return index === 0 ? this.#start : this.ends[index - 1]!
  }

  /**
   * Parses the next batch. Returns the parser's last result, which is `command` if the batch is full and more commands
   * may follow.
   */
  fill(parser: RespParser, bytes: Buffer, end: number): ParseResult {
    // Parse one command at a time before authentication, because AUTH changes the limits for the next command.
    const countMax = parser.unauthenticated ? 1 : batchMax
    this.#start = parser.frameStart
    this.count = 0
    this.hasFailedGroup = false
    while (this.count < countMax) {
      const parsed = parser.next(bytes, end)
      if (parsed !== 'command') return parsed
      const recycled = this.args[this.count]!
      this.args[this.count] = parser.args
      this.ends[this.count] = parser.position
      parser.args = recycled
      this.count++
    }
    return 'command'
  }

  /**
   * Drops the references to the receive buffer. Call after the commands have run, if that buffer belongs to a
   * connection.
   */
  release(): void {
    for (const args of this.args) args.release(false)
  }

  /** Looks up the commands and prefetches their keys. In a cluster, skips the keys that other nodes or stores have. */
  prepare({ node: { commands, store }, database, usesMultiMaster }: Session, localMember?: LocalMember): void {
    const strong = localMember?.node.strong
    const buckets = usesMultiMaster && database === 0 ? localMember?.buckets : undefined
    this.database = database
    for (let i = 0; i < this.count; i++) {
      const args = this.args[i]!
      const command = commands.find(args.bytes, args.start(0), args.end(0))
      this.commands[i] = command
      this.partitions[i] = -1
      this.#positions[i] = -1
      this.buckets[i] = undefined
      if ((this.count === 1 && buckets === undefined) || !hasFirstKey(command, args)) continue
      const key = command.firstKey
      this.buckets[i] = buckets?.multiMasterOf(args.bytes, args.start(key), args.end(key))
      if (this.buckets[i] !== undefined) this.keyHashes[i] = keyHash(args.bytes, args.start(key), args.end(key))
      if (this.count === 1 || this.buckets[i] !== undefined) continue
      const partition = strong === undefined ? -1 : localMember!.partitionOf(args.bytes, args.start(key), args.end(key))
      const isLedElsewhere = strong?.isLeader(partition) === false
      if (!isLedElsewhere) this.partitions[i] = partition
      if (!isLedElsewhere || command.recordSpec?.versionNeeded(args) !== undefined)
        this.#positions[i] = this.#prefetch.add(store, command, args, database)
    }
    this.#prefetch.run(store, strong === undefined)
  }

  /**
   * Shortens the batch to the commands before the first that must wait for the window of a key move. Returns whether
   * there is one.
   */
  endBeforeHeld(session: Session): boolean {
    const first = this.commands.findIndex(
      (command, i) =>
        i < this.count && isCommandHeld(session, findCommand(session.node, this.args[i]!, command), this.args[i]!),
    )
    if (first >= 0) this.count = first
    return first >= 0
  }

  /** Call it before a fast path is tried, and again once a command has been dispatched. */
  readFeatures(session: Session): void {
    this.features = featuresOf(session)
  }

  /** Whether a later command may have the same multi-master key as command `index`. */
  repeatsKey(index: number): boolean {
    const hashes = this.keyHashes
    for (let i = index + 1; i < this.count; i++)
      if (hashes[i] === hashes[index] && this.buckets[i] !== undefined) return true
    return false
  }

  /** Reads the first key of command `index` from the lookup that `prepare` has made. See `BatchReads`. */
  readKey(store: CommandStore, index: number): FoundValue | 'absent' | 'unknown' {
    const position = this.#positions[index]!
    return position < 0 ? 'unknown' : this.#prefetch.valueAt(store, this.args[index]!, position)
  }
}
