import { CommandArguments } from '../keyspace/command-arguments.js'
import type { Command } from '../redis/command.js'
import { hasFirstKey, PipelinePrefetch } from '../redis/command-prefetch.js'
import type { Pipeline } from '../redis/execution/pipeline-group.js'
import type { Session } from '../redis/sessions/session.js'
import type { Partitions } from '../routing/partitions.js'
import type { ParseResult, RespParser } from './resp-parser.js'

const batchMax = 32

/**
 * Up to 32 pipelined commands, parsed before the first one runs. So the store can prefetch the memory for all their
 * keys at once. All connections share one batch. A connection that stops after command `i` rewinds the parser to
 * `ends[i]`.
 */
export class CommandBatch implements Pipeline {
  count = 0
  hasFailedGroup = false
  readonly args: CommandArguments[] = Array.from({ length: batchMax }, () => new CommandArguments())
  /** Position after each command. */
  readonly ends = new Int32Array(batchMax)
  /** After `prepare`: the entry of the command table for each name. */
  readonly commands: (Command | undefined)[] = Array.from({ length: batchMax }, () => undefined)
  readonly #prefetch = new PipelinePrefetch()
  #start = 0

  /** Position of command `index`. */
  startOf(index: number): number {
    return index === 0 ? this.#start : this.ends[index - 1]!
  }

  /** Returns what follows the batch; `command`: there may be more commands. */
  fill(parser: RespParser, bytes: Buffer, end: number): ParseResult {
    // After AUTH other limits apply to the next command.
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

  /** Call it when the commands have run, if their bytes are the memory of a connection. */
  release(): void {
    for (const args of this.args) args.release(false)
  }

  /** Finds the commands and prefetches their keys. In a cluster, it leaves out the keys that other nodes will read. */
  prepare({ node: { commands, store }, database }: Session, partitions?: Partitions): void {
    const strong = partitions?.node.strong
    for (let i = 0; i < this.count; i++) {
      const args = this.args[i]!
      const command = commands.find(args.bytes, args.start(0), args.end(0))
      this.commands[i] = command
      if (this.count === 1 || !hasFirstKey(command, args)) continue
      const key = command.firstKey
      const isLedElsewhere = strong?.isLeader(partitions!.of(args.bytes, args.start(key), args.end(key))) === false
      if (!isLedElsewhere || command.recordSpec?.versionNeeded(args) !== undefined)
        this.#prefetch.add(store, command, args, database)
    }
    this.#prefetch.run(store, strong === undefined)
  }
}
