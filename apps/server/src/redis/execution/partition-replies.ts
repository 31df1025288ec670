import { type Asker, ByteWriter, type CommandOutcome, type EncodedCommand } from '@caskade/cluster'
import type { QuorumRun } from '../../routing/buckets/quorum-run.js'
import { tooLongMessage } from '../../routing/partition-error.js'
import type { Merge } from '../command.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { ClientMemory } from '../resp-limits.js'
import type { InFlightScripts } from './in-flight-scripts.js'

interface SplitCommand {
  readonly merge: Merge
  /** By part: which keys of the command it has. */
  readonly parts: readonly (readonly number[])[]
  readonly writes: boolean
  /** The place of the first part. */
  readonly first: number
}

const failureReplies: Record<Exclude<CommandOutcome, 'ok'>, string> = {
  unavailable:
    '-TRYAGAIN The command has not run: a partition had no leader, a key was locked for too long, or a node was too busy.\r\n',
  uncertain: '-UNCERTAIN The leader did not answer. The write may have been made, or may still be made.\r\n',
  'too long': `-ERR ${tooLongMessage}\r\n`,
  refused: "-MISCONF The disk of the partition's leader is full. The command has changed nothing.\r\n",
}
/** Errors of commands that have got no answer from their leaders. */
export const noReplyCodes = ['TRYAGAIN', 'UNCERTAIN']
const partialFailureReply = Buffer.from(
  '-UNCERTAIN The command may have run for some of its keys, and not for others.\r\n',
)
/** Transactions of one connection that run at the same time have about so many keys. */
const reservedMax = 1024
/** An idle connection keeps the memory for so many places. */
const retainedSlotsMax = 128
const minus = 0x2d
const empty = new Uint8Array()
/** In the place of a reply that has not come. */
const pendingReply = new Uint8Array()

/** Connections share the memory for held replies: few of them wait at the same time. */
const pool: ByteWriter[] = []
const pooledMax = 256
const pooledBytesMax = 32 << 10

/**
 * The replies to commands of one connection, which come in any order and are sent in that of the commands. Those of commands
 * that have run here are held as one piece. Each reply that must be waited for has a place. If it arrives later, it
 * replaces its range of the held bytes, which may be empty.
 */
export class PartitionReplies implements Asker {
  readonly client: number
  readonly #node: ClientMemory
  readonly #complete: () => void
  /** Of commands and replies; a part of the node's `clientBytes`. */
  #bytes = 0
  readonly #out: ReplyWriter
  /** Where the bytes begin in `out` that `hold` takes. */
  heldFrom = 0
  #held: ByteWriter | undefined
  /** By place. Empty: the held bytes are the reply. The lists keep their memory, and may be longer than `nextSlot`. */
  readonly #replies: Uint8Array[] = []
  /** Four numbers for each place: the held bytes that it stands for, and which part of its own bytes is the reply. */
  readonly #bounds: number[] = []
  nextSlot = 0
  /** Replies without a place. */
  #immediateCount = 0
  /** By the place of the merged reply. */
  readonly #splits = new Map<number, SplitCommand>()
  readonly #silent = new Set<number>()
  readonly #reserved = new Set<string>()
  #pendingCount = 0
  /** By the hash of a key in a multi-master bucket: the latest command with it. */
  readonly lastByKey = new Map<number, QuorumRun>()
  /** Later commands must wait until these replies have come. */
  hasBarrier = false
  /** Only commands for this partition may follow. -1: any. */
  onlyPartition = -1
  #deferred: { readonly slot: number; readonly begin: () => void } | undefined
  /** One of the commands has got no answer from its leader. */
  hasFailed = false
  scripts: InFlightScripts | undefined
  /** They are replies to PUBLISH. */
  arePublishes = false

  /** `client`: the number of the connection, whose commands write to `out`. `complete` is called when no reply is missing any more. */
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

  /** Only commands that `reserve` their keys may follow. */
  get hasReserved(): boolean {
    return this.#reserved.size > 0
  }

  /**
   * Whether a transaction with these keys may begin now. It has no order with other commands, so all that run beside it
   * must have reserved other keys.
   */
  reserve(keys: readonly string[]): boolean {
    const reserved = this.#reserved
    if (this.count > 0 && !this.hasReserved) return false
    if (reserved.size >= reservedMax || keys.some((key) => reserved.has(key))) return false
    for (const key of keys) reserved.add(key)
    return true
  }

  /** The place of the next reply, that to a command of `bytes`. `start`: it has run, and `out` has its reply from there to `end`. */
  add(bytes: number, isSilent: boolean, start = this.#out.length, end = this.#out.length): number {
    const slot = this.nextSlot++
    const before = (this.#held?.length ?? 0) - this.heldFrom
    this.#replies[slot] = pendingReply
    this.#bounds[4 * slot] = before + start
    this.#bounds[4 * slot + 1] = before + end
    this.#bounds[4 * slot + 2] = 0
    this.#bounds[4 * slot + 3] = 0
    this.#pendingCount++
    if (isSilent) this.#silent.add(slot)
    this.#chargeBytes(bytes)
    return slot
  }

  /** The next reply is in `out` already. `complete` is not called for it. */
  addImmediate(): void {
    this.#immediateCount++
  }

  /** Call it before `out` is sent. If any reply has a place, it takes those of this node out, so that all are sent together. */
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

  /** The next replies are those of the parts of one command. Together they are sent in the place `replaced`. */
  split(merge: Merge, parts: readonly (readonly number[])[], writes: boolean, replaced = this.nextSlot): void {
    this.#splits.set(replaced, { merge, parts, writes, first: this.nextSlot })
  }

  answered(slot: number, outcome: CommandOutcome, reply: Uint8Array): void {
    // The connection has been closed meanwhile.
    if (this.#pendingCount === 0) return
    this.hasFailed ||= outcome === 'unavailable' || outcome === 'uncertain'
    const bytes = outcome === 'ok' ? reply : Buffer.from(failureReplies[outcome], 'latin1')
    this.#setReply(slot, bytes, 0, bytes.length)
  }

  /** Not for the parts of a `split`. */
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

  /** Calls `begin` in a microtask, when the commands before this place have their replies. For one place at a time. */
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
   * Writes the replies to `out`, and forgets them. `written` is called after each that was not held. `errors` gets the error
   * replies, including those that CLIENT REPLY drops.
   */
  writeAll(written: () => void, errors?: { failedAt(slot: number, bytes: Uint8Array, start: number): void }): void {
    const out = this.#out
    const replies = this.#replies
    // The socket counts them from now on.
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
      if (this.#silent.size > 0 && this.#silent.has(slot)) out.length = start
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
    if (this.#silent.size > 0) this.#silent.clear()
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

/** After the line that begins at `at`. */
const lineEnd = (reply: Uint8Array, at: number) => reply.indexOf(10, at) + 1

/** After the value or null that begins at `at`. */
function elementEnd(reply: Uint8Array, at: number): number {
  const end = lineEnd(reply, at)
  const length = Number(Buffer.from(reply.subarray(at + 1, end - 2)).toString('latin1'))
  return reply[at] === 0x24 && length >= 0 ? end + length + 2 : end
}
