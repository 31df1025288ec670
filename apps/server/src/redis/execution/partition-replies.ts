import { type Asker, ByteWriter, type CommandOutcome, type EncodedCommand } from '@caskade/cluster'
import type { QuorumRun } from '../../routing/buckets/quorum-run.js'
import { tooLongMessage } from '../../routing/partition-error.js'
import type { Merge } from '../command.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { ClientMemory } from '../resp-limits.js'
import type { InFlightScripts } from './in-flight-scripts.js'

interface SplitCommand {
  readonly merge: Merge
  /**
   * For each part of a command that was split by partition, the indexes of the command's keys that the part contains.
   */
  readonly parts: readonly (readonly number[])[]
  readonly writes: boolean
  /** Position of the first part's reply in the connection's reorder buffer. */
  readonly first: number
}

const failureReplies: Record<Exclude<CommandOutcome, 'ok'>, string> = {
  unavailable:
    '-TRYAGAIN The command has not run: a partition had no leader, a key was locked for too long, or a node was too busy.\r\n',
  uncertain: '-UNCERTAIN The leader did not answer. The write may have been made, or may still be made.\r\n',
  'too long': `-ERR ${tooLongMessage}\r\n`,
  refused: "-MISCONF The disk of the partition's leader is full. The command has changed nothing.\r\n",
}
/** The error codes of commands that received no response from their leaders. */
export const noReplyCodes = ['TRYAGAIN', 'UNCERTAIN']
const partialFailureReply = Buffer.from(
  '-UNCERTAIN The command may have run for some of its keys, and not for others.\r\n',
)
/** Approximate limit on the total number of keys in one connection's concurrent transactions. */
const reservedMax = 1024
/** Maximum number of reply slots whose memory an idle connection keeps. */
const retainedSlotsMax = 128
const minus = 0x2d
const empty = new Uint8Array()
/** Marks a reply slot whose reply has not arrived. */
const pendingReply = new Uint8Array()

/**
 * Buffers for local replies that wait to be sent in command order. All connections share them, because few connections
 * wait at the same time.
 */
const pool: ByteWriter[] = []
const pooledMax = 256
const pooledBytesMax = 32 << 10

/**
 * Reorder buffer for one connection's replies in a cluster. Replies arrive in any order, and are sent in command order.
 *
 * `RespConnection` owns the buffer, and `submitCommand` reserves a reply slot for each command that must wait. Commands
 * that ran locally write their replies to `out`, from where `hold` moves them into one held buffer. A reply that
 * arrives later replaces its slot's range of that buffer, which may be empty. When every slot is filled, `writeAll`
 * emits all replies and resets the state.
 */
export class PartitionReplies implements Asker {
  readonly client: number
  readonly #node: ClientMemory
  readonly #complete: () => void
  /** Memory used by the commands and replies. It counts towards the node's `clientBytes`. */
  #bytes = 0
  readonly #out: ReplyWriter
  /**
   * Offset in the reply writer `out` from which the method `hold` moves replies into this reorder buffer. Earlier bytes
   * stay in `out`.
   */
  heldFrom = 0
  #held: ByteWriter | undefined
  /**
   * The reply of each pending command, by reply slot. An entry is empty if the reply is instead in `#held`, the buffer
   * for the replies of commands that ran locally. This array and `#bounds` are reused, so they may have entries beyond
   * `nextSlot`.
   */
  readonly #replies: Uint8Array[] = []
  /**
   * Four numbers per slot: the start and end of its range in `#held`, and the start and end of its reply in `#replies`.
   */
  readonly #bounds: number[] = []
  nextSlot = 0
  /** Number of replies that were written immediately, and so have no slot in this reorder buffer. */
  #immediateCount = 0
  /** Commands that were split across partitions, by the slot of their merged reply. */
  readonly #splits = new Map<number, SplitCommand>()
  /** Slots whose replies CLIENT REPLY suppresses. */
  readonly #suppressedSlots = new Set<number>()
  /** Keys of the transactions in flight: see `reserve`. */
  readonly #reserved = new Set<string>()
  #pendingCount = 0
  /** The latest command for each key in a multi-master bucket, by the key's hash. */
  readonly lastByKey = new Map<number, QuorumRun>()
  /** Whether later commands must wait until all pending replies have arrived. */
  hasBarrier = false
  /**
   * The only partition to which the connection may submit further commands until the pending replies have arrived, or
   * -1 for any partition. It is set after a script that may use undeclared keys.
   */
  onlyPartition = -1
  #deferred: { readonly slot: number; readonly begin: () => void } | undefined
  /** Whether any command has received no response from its leader. */
  hasFailed = false
  scripts: InFlightScripts | undefined
  /**
   * Whether the pending commands are PUBLISH or SPUBLISH, which are never in flight together with commands with keys.
   */
  arePublishes = false

  /**
   * `client` is the connection's id, and `out` is the writer that its commands use. `complete` is called when the last
   * pending reply has arrived.
   */
  constructor(client: number, node: ClientMemory, out: ReplyWriter, complete: () => void) {
    this.#out = out
    this.client = client
    this.#node = node
    this.#complete = complete
  }

  get bytes(): number {
    return this.#bytes
  }

  get count(): number {
    return this.nextSlot + this.#immediateCount
  }

  get areComplete(): boolean {
    return this.#pendingCount === 0
  }

  /**
   * Whether transactions are in flight that have registered their keys with `reserve`. If so, later commands may be
   * submitted only through `reserve` too.
   */
  get hasReserved(): boolean {
    return this.#reserved.size > 0
  }

  /**
   * Reserves keys for a transaction, and returns whether that transaction may start now. Transactions are not ordered
   * with other commands. So one may start only if all of the connection's commands in flight are transactions that have
   * reserved other keys.
   */
  reserve(keys: readonly string[]): boolean {
    const reserved = this.#reserved
    if (this.count > 0 && !this.hasReserved) return false
    if (reserved.size >= reservedMax || keys.some((key) => reserved.has(key))) return false
    for (const key of keys) reserved.add(key)
    return true
  }

  /**
   * Reserves and returns the reply slot for a command of `bytes` bytes. If the command has already run locally, `start`
   * and `end` delimit its reply in `out`.
   */
  add(bytes: number, isSilent: boolean, start = this.#out.length, end = this.#out.length): number {
    const slot = this.nextSlot++
    const before = (this.#held?.length ?? 0) - this.heldFrom
    this.#replies[slot] = pendingReply
    this.#bounds[4 * slot] = before + start
    this.#bounds[4 * slot + 1] = before + end
    this.#bounds[4 * slot + 2] = 0
    this.#bounds[4 * slot + 3] = 0
    this.#pendingCount++
    if (isSilent) this.#suppressedSlots.add(slot)
    this.#chargeBytes(bytes)
    return slot
  }

  /** Counts a reply that is already final in `out`. It needs no slot, and does not trigger `complete`. */
  addImmediate(): void {
    this.#immediateCount++
  }

  /**
   * Call before sending `out`. If any command has a slot in this reorder buffer, moves the local replies from `out` to
   * `#held`, so that all replies are later sent together.
   */
  hold(): void {
    const out = this.#out
    const start = this.heldFrom
    const end = out.length
    this.heldFrom = 0
    if (this.nextSlot === 0 || start === end) return
    this.#held ??= pool.pop() ?? new ByteWriter()
    this.#held.slice(out.bytes, start, end)
    out.length = start
    this.#chargeBytes(end - start)
  }

  #chargeBytes(bytes: number): void {
    const node = this.#node
    this.#bytes += bytes
    node.clientBytes += bytes
    if (node.clientBytes > node.limits.clientsBytesMax) node.evict()
  }

  #releaseBytes(): void {
    this.#node.clientBytes -= this.#bytes
    this.#bytes = 0
  }

  /**
   * Declares that the next reply slots belong to the parts of one command that was split by partition. The merged reply
   * is sent in slot `replaced`.
   */
  split(merge: Merge, parts: readonly (readonly number[])[], writes: boolean, replaced = this.nextSlot): void {
    this.#splits.set(replaced, { merge, parts, writes, first: this.nextSlot })
  }

  answered(slot: number, outcome: CommandOutcome, reply: Uint8Array): void {
    // The connection was closed meanwhile.
    if (this.#pendingCount === 0) return
    this.hasFailed ||= outcome === 'unavailable' || outcome === 'uncertain'
    const bytes = outcome === 'ok' ? reply : Buffer.from(failureReplies[outcome], 'latin1')
    this.#setReply(slot, bytes, 0, bytes.length)
  }

  /** Like `answered`, but the reply is a range of a larger buffer. Must not be used for the parts of a `split`. */
  answeredIn(slot: number, { bytes, start, end }: EncodedCommand): void {
    if (this.#pendingCount > 0) this.#setReply(slot, start === end ? empty : bytes, start, end)
  }

  #setReply(slot: number, bytes: Uint8Array, start: number, end: number): void {
    this.#replies[slot] = bytes
    this.#bounds[4 * slot + 2] = start
    this.#bounds[4 * slot + 3] = end
    this.#pendingCount--
    this.#chargeBytes(end - start)
    if (this.#deferred !== undefined) this.#runDeferred()
    if (this.#pendingCount === 0 && this.nextSlot > 0) this.#complete()
  }

  /** Calls `begin` in a microtask once all slots before `slot` have their replies. Only one slot can wait at a time. */
  afterEarlier(slot: number, begin: () => void): void {
    this.#deferred = { slot, begin }
    this.#runDeferred()
  }

  #runDeferred(): void {
    const { slot, begin } = this.#deferred!
    if (slot > 0 && this.#replies.lastIndexOf(pendingReply, slot - 1) >= 0) return
    this.#deferred = undefined
    queueMicrotask(begin)
  }

  /**
   * Writes all replies to `out` in command order, and clears the reply slots. `written` is called after each reply,
   * except the replies of commands that ran locally, which are copied from `#held`. `errors` receives the error
   * replies, including those that CLIENT REPLY suppresses.
   */
  writeAll(written: () => void, errors?: { failedAt(slot: number, bytes: Uint8Array, start: number): void }): void {
    const out = this.#out
    const replies = this.#replies
    // From here on, the connection's output accounts for the memory of the replies.
    this.#releaseBytes()
    let heldAt = 0
    for (let slot = 0; slot < this.nextSlot; slot++) {
      const split = this.#splits.size > 0 ? this.#splits.get(slot) : undefined
      const heldStart = this.#bounds[4 * slot]!
      const heldEnd = this.#bounds[4 * slot + 1]!
      if (split === undefined && replies[slot]!.length === 0) {
        if (heldStart < heldEnd && this.#held!.buffer[heldStart] === minus)
          errors?.failedAt(slot, this.#held!.buffer, heldStart)
        continue
      }
      this.#writeHeld(heldAt, heldStart)
      heldAt = heldEnd
      const start = out.length
      if (split === undefined) out.rawSlice(replies[slot]!, this.#bounds[4 * slot + 2]!, this.#bounds[4 * slot + 3]!)
      else {
        const last = split.first + split.parts.length
        writeMerged(out, split, replies.slice(split.first, last))
        replies.fill(empty, split.first, last)
      }
      if (out.hasErrorAt(start)) errors?.failedAt(slot, out.bytes, start)
      if (this.#suppressedSlots.size > 0 && this.#suppressedSlots.has(slot)) out.length = start
      written()
    }
    this.#writeHeld(heldAt, this.#held?.length ?? 0)
    this.clear()
  }

  #writeHeld(start: number, end: number): void {
    if (start < end) this.#out.rawSlice(this.#held!.buffer, start, end)
  }

  clear(): void {
    for (let slot = 0; slot < this.nextSlot; slot++) this.#replies[slot] = empty
    if (this.nextSlot > retainedSlotsMax) this.#replies.length = this.#bounds.length = 0
    this.nextSlot = 0
    this.#immediateCount = 0
    this.#held?.clear(pooledBytesMax)
    if (this.#held !== undefined && pool.length < pooledMax) pool.push(this.#held)
    this.#held = undefined
    this.#pendingCount = 0
    this.hasBarrier = false
    this.onlyPartition = -1
    if (this.#deferred !== undefined) this.#runDeferred()
    this.hasFailed = false
    this.scripts = undefined
    this.#releaseBytes()
    if (this.hasReserved) this.#reserved.clear()
    if (this.#splits.size > 0) this.#splits.clear()
    if (this.lastByKey.size > 0) this.lastByKey.clear()
    if (this.#suppressedSlots.size > 0) this.#suppressedSlots.clear()
  }
}

function writeMerged(out: ReplyWriter, { merge, parts, writes }: SplitCommand, replies: readonly Uint8Array[]): void {
  const failure = replies.find((reply) => reply.length === 0 || reply[0] === minus)
  if (failure !== undefined)
    out.raw(writes && replies.some((reply) => Buffer.compare(reply, failure) !== 0) ? partialFailureReply : failure)
  else if (merge === 'sum') {
    let sum = 0
    for (const reply of replies) sum += Number(Buffer.from(reply.subarray(1)).toString('latin1'))
    out.integer(sum)
  } else {
    const elements: Uint8Array[] = []
    for (const [part, keys] of parts.entries()) {
      const reply = replies[part]!
      let at = lineEnd(reply, 0)
      for (const key of keys) {
        const end = elementEnd(reply, at)
        elements[key] = reply.subarray(at, end)
        at = end
      }
    }
    out.array(elements.length)
    for (const element of elements) out.raw(element)
  }
}

/** Returns the offset after the line that begins at `at`. */
const lineEnd = (reply: Uint8Array, at: number) => reply.indexOf(10, at) + 1

/** Returns the offset after the bulk string or null that begins at `at`. */
function elementEnd(reply: Uint8Array, at: number): number {
  const end = lineEnd(reply, at)
  const length = Number(Buffer.from(reply.subarray(at + 1, end - 2)).toString('latin1'))
  return reply[at] === 0x24 && length >= 0 ? end + length + 2 : end
}
