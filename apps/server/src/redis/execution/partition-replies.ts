import type { Asker, CommandOutcome } from '@caskade/cluster'
import { ByteWriter, type EncodedCommand } from '@caskade/cluster/internal'
import { invariant } from '@caskade/engine/internal'
import type { OrderedRun } from '../../routing/multi-master/ordered-run.js'
import { tooLongMessage } from '../../routing/request/partition-error.js'
import { largeReplyBytes, overloaded } from '../../routing/request/response-limits.js'
import type { Merge } from '../command.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { ClientMemory } from '../resp-limits.js'
import type { InFlightScripts } from './in-flight-scripts.js'

export interface SplitCommand {
  /** With `same`, all parts have the same reply. */
  readonly merge: Merge | 'same'
  /**
   * For each part of a command that was split by partition, the indexes of the command's keys that the part contains.
   */
  readonly parts: readonly (readonly number[])[]
  readonly writes: boolean
}

const failureReplies: Record<Exclude<CommandOutcome, 'ok'>, string> = {
  unavailable:
    '-TRYAGAIN The command has not run: a partition had no leader, a key was locked for too long, or a node was too busy.\r\n',
  uncertain: '-UNCERTAIN The leader did not answer. The write may have been applied, or may still be applied.\r\n',
  'too long': `-ERR ${tooLongMessage}\r\n`,
  refused: "-MISCONF The disk of the partition's leader is full. The command has changed nothing.\r\n",
  exhausted:
    "-MISCONF CASKADE_EXHAUSTED The partition's leader is out of file descriptors or threads. The command has changed nothing.\r\n",
}
/** The error codes of commands that received no response from their leaders. */
export const noReplyCodes = ['TRYAGAIN', 'UNCERTAIN']
export const partialFailureReply: Buffer = Buffer.from(
  '-UNCERTAIN The command may have run for some of its keys, and not for others.\r\n',
)
export const overloadedReply: Buffer = Buffer.from(`-TRYAGAIN ${overloaded().message}\r\n`)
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
 * `RespConnection` owns the buffer. `submitCommand` reserves a position (a reply slot) for each command whose reply is
 * not final yet. A command that runs on this node writes its reply to the shared writer `out`, and `hold` moves such
 * replies to `#held`. If a reply for a slot arrives later, it replaces whatever the command wrote locally. Once all
 * slots are answered, `writeAll` emits the replies and resets the state.
 */
export class PartitionReplies implements Asker {
  readonly client: number
  readonly #node: ClientMemory
  readonly #complete: () => void
  /** Memory used by the commands and replies. It counts towards the node's `clientBytes`. */
  #bytes = 0
  readonly #out: ReplyWriter
  /**
   * Offset in the shared reply writer `out` at which the replies begin that may have to wait for pending commands. The
   * method `hold` moves the bytes from this offset on into this reorder buffer, and leaves earlier bytes in `out`.
   */
  heldFrom = 0
  #held: ByteWriter | undefined
  /**
   * The reply of each submitted command, indexed by its position in the pipeline (its reply slot). An empty entry means
   * that the command ran on this node, and that its reply is in `#held`. This array and `#bounds` are reused, so they
   * may have stale entries from `nextSlot` on.
   */
  readonly #replies: Uint8Array[] = []
  /**
   * Four byte offsets for each submitted command. The first two delimit the reply that it wrote locally, in `#held`.
   * The other two delimit the reply that arrived later, within the command's buffer in `#replies`. Until then, the third
   * is 1 if `addRemote` has added a read.
   */
  readonly #bounds: number[] = []
  nextSlot = 0
  /** Number of replies that were written immediately, and so have no slot in this reorder buffer. */
  #immediateCount = 0
  /** Commands that were split across partitions, by the slot of their first part. */
  readonly #splits = new Map<number, SplitCommand>()
  /** Slots whose replies CLIENT REPLY suppresses. */
  readonly #suppressedSlots = new Set<number>()
  /**
   * The keys of this connection's transactions in flight. `reserve` makes a later transaction wait if it uses one of
   * these keys.
   */
  readonly #reserved = new Set<string>()
  #pendingCount = 0
  #isClosed = false
  /**
   * This connection's most recent command on each multi-master key, by the key's hash. The next command on the same key
   * starts only after that command has ended.
   *
   * Each batch of commands gets a new map. A long-lived one would leave its cleared tables in V8's old generation, from
   * where they keep all commands alive until the next full collection.
   */
  lastByKey: Map<number, OrderedRun> | undefined
  /** Whether later commands must wait until all pending replies have arrived. */
  hasBarrier = false
  /**
   * While a script that may use undeclared keys is in flight, the partition of that script, otherwise -1. Until the
   * pending replies have arrived, the connection may submit further commands only to this partition.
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
   * Whether this connection has transactions in flight whose keys were registered with `reserve`. If so, a further
   * command may start only if it is also a transaction that `reserve` accepts.
   */
  get hasReserved(): boolean {
    return this.#reserved.size > 0
  }

  /** Whether commands in flight keep later ones from running together: transactions, some scripts, or PUBLISH. */
  get blocksRuns(): boolean {
    return this.hasReserved || this.onlyPartition >= 0 || (this.count > 0 && this.arePublishes)
  }

  /**
   * Returns whether a transaction on `keys` may start now, and if so registers those keys as in use. A transaction can
   * overtake other commands, or be overtaken. To keep the pipeline's order, it may start only if all of the
   * connection's commands in flight are transactions on other keys.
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

  /** Like `add`, for a command whose reply arrives later. Unless it `writes`, a reply that finds no room is refused. */
  addRemote(bytes: number, isSilent: boolean, writes: boolean): number {
    const slot = this.add(bytes, isSilent)
    if (!writes) this.#bounds[4 * slot + 2] = 1
    return slot
  }

  /**
   * Counts a command that has already written its final reply to the reply writer `out`. Nothing is awaited for that
   * command, so it gets no entry in this reorder buffer, and does not trigger the `complete` callback.
   */
  addImmediate(): void {
    this.#immediateCount++
  }

  /**
   * Call before sending the reply writer `out` to the socket. If this reorder buffer has commands, the replies that
   * were written to `out` from `heldFrom` on must not be sent yet. They are moved to `#held`, and later sent together
   * with the awaited replies.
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
    this.#node.largeReplies.note(this.client, end - start)
    this.#chargeBytes(end - start)
  }

  /** Counts memory that a pending command holds elsewhere. A negative number returns it. */
  charge(bytes: number): void {
    if (!this.#isClosed) this.#chargeBytes(bytes)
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
   * Declares that a command was split into parts, and that the next entries (reply slots) of this reorder buffer are for
   * the replies of those parts. Their merged reply is sent in their place.
   */
  split(merge: SplitCommand['merge'], parts: readonly (readonly number[])[], writes: boolean): void {
    this.#splits.set(this.nextSlot, { merge, parts, writes })
  }

  answered(slot: number, outcome: CommandOutcome, reply: Uint8Array): void {
    this.hasFailed ||= outcome === 'unavailable' || outcome === 'uncertain'
    const bytes = outcome === 'ok' ? reply : Buffer.from(failureReplies[outcome], 'latin1')
    this.#setReply(slot, bytes, 0, bytes.length)
  }

  /** Like `answered`, but the reply is a range of a larger buffer. Must not be used for the parts of a `split`. */
  answeredIn(slot: number, { bytes, start, end }: EncodedCommand): void {
    this.#setReply(slot, start === end ? empty : bytes, start, end)
  }

  #setReply(slot: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.#isClosed) return
    // A second outcome would complete the buffer early, and shift the replies against their commands.
    invariant(this.#replies[slot] === pendingReply, 'reply slot %s gets exactly one outcome', slot)
    if (end - start >= largeReplyBytes) {
      const { largeReplies } = this.#node
      if (this.#bounds[4 * slot + 2] === 1 && !largeReplies.hasRoomFor(end - start))
        return void this.#setReply(slot, overloadedReply, 0, overloadedReply.length)
      largeReplies.note(this.client, end - start)
    }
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
   * Writes all replies to `out` in command order, and empties this reorder buffer. `written` is called after each reply
   * that arrived asynchronously, but not after replies that commands wrote locally. `errors` receives every error
   * reply, even if CLIENT REPLY suppresses it.
   */
  writeAll(written: () => void, errors?: { failedAt(slot: number, bytes: Uint8Array, start: number): void }): void {
    const out = this.#out
    const replies = this.#replies
    invariant(this.areComplete, 'replies are sent only when none is pending, but %s are', this.#pendingCount)
    // Stop counting the replies towards this buffer's memory, because they now count towards the connection's output
    // buffer.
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
        const last = slot + split.parts.length
        writeMerged(out, split, replies.slice(slot, last))
        replies.fill(empty, slot, last)
      }
      if (out.hasErrorAt(start)) errors?.failedAt(slot, out.bytes, start)
      if (this.#suppressedSlots.size > 0 && this.#suppressedSlots.has(slot)) out.length = start
      written()
    }
    this.#writeHeld(heldAt, this.#held?.length ?? 0)
    this.#clear()
  }

  #writeHeld(start: number, end: number): void {
    if (start < end) this.#out.rawSlice(this.#held!.buffer, start, end)
  }

  /** Drops all replies, also those that arrive later. Call it when the connection has closed. */
  close(): void {
    this.#isClosed = true
    this.#clear()
  }

  #clear(): void {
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
    this.lastByKey = undefined
    if (this.#suppressedSlots.size > 0) this.#suppressedSlots.clear()
  }
}

export function writeMerged(
  out: ReplyWriter,
  { merge, parts, writes }: SplitCommand,
  replies: readonly Uint8Array[],
): void {
  const failure = replies.find((reply) => reply.length === 0 || reply[0] === minus)
  if (failure !== undefined)
    out.raw(writes && replies.some((reply) => Buffer.compare(reply, failure) !== 0) ? partialFailureReply : failure)
  else if (merge === 'same') out.raw(replies[0]!)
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

/** Returns the offset after the bulk string, null or record (an array) that begins at `at`. */
function elementEnd(reply: Uint8Array, at: number): number {
  let end = lineEnd(reply, at)
  const length = Number(Buffer.from(reply.subarray(at + 1, end - 2)).toString('latin1'))
  if (reply[at] === 0x2a) for (let i = 0; i < length; i++) end = elementEnd(reply, end)
  return reply[at] === 0x24 && length >= 0 ? end + length + 2 : end
}
