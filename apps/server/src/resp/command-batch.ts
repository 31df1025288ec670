import type { Store } from '@caskade/engine'
import { CommandArguments } from '../keyspace/command-arguments.js'
import type { Pipeline } from '../redis/pipeline-group.js'
import type { Partitions } from '../routing/partitions.js'
import type { Parsed, RespParser } from './resp-parser.js'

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
  /** Start and end of the key of each command. */
  readonly #keys = new Int32Array(2 * batchMax)

  /** Returns what follows the batch; `command`: there may be more commands. */
  fill(parser: RespParser, bytes: Buffer, end: number): Parsed {
    // After AUTH other limits apply to the next command.
    const most = parser.unauthenticated ? 1 : batchMax
    this.count = 0
    this.hasFailedGroup = false
    while (this.count < most) {
      const parsed = parser.next(bytes, end)
      if (parsed !== 'command') return parsed
      const spare = this.args[this.count]!
      this.args[this.count] = parser.args
      this.ends[this.count] = parser.position
      parser.args = spare
      this.count++
    }
    return 'command'
  }

  /** Call it when the commands have run, if their bytes are the memory of a connection. */
  release(): void {
    for (const args of this.args) args.release(false)
  }

  /**
   * Takes the first argument of each command as its key. If it is no key, prefetching does no harm. In a cluster, it
   * leaves out the keys that other nodes lead.
   */
  prefetch(store: Store, partitions?: Partitions): void {
    if (this.count === 1) return
    const strong = partitions?.node.strong
    const { bytes } = this.args[0]!
    let keys = 0
    for (let i = 0; i < this.count; i++) {
      const args = this.args[i]!
      // Arguments of an inline command are in another buffer.
      if (args.count < 2 || args.bytes !== bytes) continue
      if (strong?.isLeader(partitions!.of(bytes, args.start(1), args.end(1))) === false) continue
      this.#keys[2 * keys] = args.start(1)
      this.#keys[2 * keys + 1] = args.end(1)
      keys++
    }
    store.prefetch(bytes, this.#keys, keys)
  }
}
