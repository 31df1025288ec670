import { type PendingEntry, Stream, type StreamEntry, StreamGroup, type StreamId, streamIdMax } from '@caskade/engine'
import { ReplyError } from '../../record-type.js'
import { indexesFrom, integerAt, syntaxError } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { anyResult, type CollectionSpec } from './specs.js'
import { boundAt, idAt, isSeenTimeStale, readId, saveStream, writeEntry, writeId } from './stream-codec.js'

/* Commands for pending stream entries, which a consumer group has delivered but which are not yet acknowledged. */

const findGroup = (call: CollectionCall) => StreamGroup.find(new Stream(call.read(1, 'stream')), call.args.view(2))

function groupOf(call: CollectionCall): StreamGroup {
  const group = findGroup(call)
  if (group === undefined)
    throw new ReplyError(
      `NOGROUP No such key '${call.args.printable(1)}' or consumer group '${call.args.printable(2)}'`,
    )
  return group
}

function xack(call: CollectionCall): void {
  const { args, out } = call
  const group = findGroup(call)
  if (group === undefined) return void out.integer(0)
  const ids = indexesFrom(3, args.count - 3).map((index) => idAt(args, index))
  const count = ids.filter((id) => group.acknowledge(id)).length
  if (count > 0) {
    group.store()
    saveStream(call, group.stream)
  }
  out.integer(count)
}

function pendingSummary(call: CollectionCall): void {
  const { out } = call
  const group = groupOf(call)
  const [first] = group.pendingRange(0n, streamIdMax, 1)
  out.array(4)
  out.integer(group.pendingCount)
  if (first === undefined) {
    out.null()
    out.null()
    out.nullArray()
    return
  }
  writeId(out, first.id)
  writeId(out, group.lastPendingId)
  const consumers = group.consumers().filter(({ pending }) => pending > 0)
  out.array(consumers.length)
  for (const { name, pending } of consumers) {
    out.array(2)
    out.bulkBytes(name)
    out.bulkText(`${pending}`)
  }
}

/**
 * Maximum number of pending entries that XPENDING reads at a time. It reads in batches because the IDLE filter may
 * discard entries.
 */
const pendingBatchSize = 1000

function xpending(call: CollectionCall): void {
  const { args, out, context } = call
  if (args.count === 3) return void pendingSummary(call)
  if (args.count < 6 || args.count > 9) throw syntaxError()
  const hasIdle = args.is(3, 'idle')
  const idleMs = hasIdle ? integerAt(args, 4) : 0
  const at = hasIdle ? 5 : 3
  if (at + 2 >= args.count) throw syntaxError()
  const limit = Math.max(0, integerAt(args, at + 2))
  let [first, last] = [boundAt(args, at, 'start'), boundAt(args, at + 1, 'end')]
  const consumer = at + 3 < args.count ? args.view(at + 3) : undefined
  const [group, now] = [groupOf(call), context.clock()]
  const found: PendingEntry[] = []
  while (found.length < limit) {
    const batch = group.pendingRange(first, last, Math.min(limit - found.length, pendingBatchSize), consumer)
    if (batch.length === 0) break
    found.push(...batch.filter(({ deliveredMs }) => idleMs === 0 || now - deliveredMs >= idleMs))
    first = batch.at(-1)!.id + 1n
  }
  out.array(found.length)
  for (const { id, consumer, deliveredMs, deliveries } of found) {
    out.array(4)
    writeId(out, id)
    out.bulkBytes(consumer)
    out.integer(Math.max(0, now - deliveredMs))
    out.integer(deliveries)
  }
}

/** One XCLAIM or XAUTOCLAIM, which transfers pending entries to the consumer named in argument 3. */
class Claim {
  readonly claimed: StreamEntry[] = []
  readonly deleted: StreamId[] = []
  justId = false
  keepsDeleted = false
  deliveries: number | undefined
  deliveredMs: number
  readonly now: number
  readonly #call: CollectionCall
  #isNewConsumer = false

  constructor(call: CollectionCall) {
    this.#call = call
    this.deliveredMs = this.now = call.context.clock()
  }

  /**
   * Claims a pending entry if it has been idle for at least `idleMs`. An entry that was deleted from the stream is
   * removed from the pending list instead, unless `keepsDeleted` is set.
   */
  tryClaim(group: StreamGroup, { id, deliveredMs, deliveries }: Omit<PendingEntry, 'consumer'>, idleMs: number): void {
    const entry = group.stream.get(id) ?? (this.keepsDeleted ? { id, fields: [] } : undefined)
    if (entry === undefined) {
      if (group.acknowledge(id)) this.deleted.push(id)
    } else if (idleMs <= 0 || this.now - deliveredMs >= idleMs) {
      const consumer = this.#call.args.view(3)
      if (this.claimed.push(entry) === 1) this.#isNewConsumer = group.see(consumer, this.now, true)
      group.deliver({
        id,
        consumer,
        deliveredMs: this.deliveredMs,
        deliveries: this.deliveries ?? deliveries + Number(!this.justId),
      })
    }
  }

  /** Saves the consumer group if it changed, and writes the claimed entries to the reply. */
  end(group: StreamGroup, hasChanged = false): void {
    const { args, out } = this.#call
    const isOnlySeen = this.claimed.length === 0 && isSeenTimeStale(group.consumer(args.view(3)), this.now)
    if (isOnlySeen) this.#isNewConsumer = group.see(args.view(3), this.now)
    if (hasChanged || isOnlySeen || this.claimed.length + this.deleted.length > 0) {
      group.store()
      saveStream(this.#call, group.stream, ...(this.#isNewConsumer ? ['xgroup-createconsumer'] : []))
    }
    out.array(this.claimed.length)
    for (const entry of this.claimed) {
      if (this.justId) writeId(out, entry.id)
      else writeEntry(out, entry)
    }
  }
}

function xclaim(call: CollectionCall): void {
  const { args } = call
  const group = groupOf(call)
  const idleMs = integerAt(args, 4, 'Invalid min-idle-time argument for XCLAIM')
  const ids: StreamId[] = []
  for (let i = 5; i < args.count && ids.length === i - 5; i++) ids.push(...[readId(args.text(i)) ?? []].flat())
  const claim = new Claim(call)
  let [isForced, lastId] = [false, 0n]
  for (let i = 5 + ids.length; i < args.count; i++) {
    const has = (word: string) => i + 1 < args.count && args.is(i, word)
    const number = (at: number) =>
      integerAt(args, at, `Invalid ${args.text(at - 1).toUpperCase()} option argument for XCLAIM`)
    if (args.is(i, 'force')) isForced = true
    else if (args.is(i, 'justid')) claim.justId = true
    else if (args.is(i, 'deleted')) claim.keepsDeleted = true
    else if (has('idle')) claim.deliveredMs = claim.now - number(++i)
    else if (has('time')) claim.deliveredMs = number(++i) + call.context.time.offsetMs
    else if (has('retrycount')) claim.deliveries = number(++i)
    else if (has('lastid')) lastId = idAt(args, ++i)
    else throw new RangeError(`Unrecognized XCLAIM option '${args.printable(i)}'`)
  }
  if (claim.deliveredMs < 0 || claim.deliveredMs > claim.now) claim.deliveredMs = claim.now
  if (claim.deliveries !== undefined && claim.deliveries < 0) claim.deliveries = undefined
  const isAdvanced = lastId > group.lastId
  if (isAdvanced) group.lastId = lastId
  for (const id of ids) {
    const pending = group.pending(id)
    if (pending !== undefined) claim.tryClaim(group, pending, idleMs)
    else if (isForced) claim.tryClaim(group, { id, deliveredMs: 0, deliveries: 1 }, 0)
  }
  claim.end(group, isAdvanced)
}

/** Maximum number of pending entries that XAUTOCLAIM scans, as a multiple of its COUNT. */
const attemptsFactor = 10

function xautoclaim(call: CollectionCall): void {
  const { args, out } = call
  const idleMs = integerAt(args, 4, 'Invalid min-idle-time argument for XAUTOCLAIM')
  const first = boundAt(args, 5, 'start')
  const claim = new Claim(call)
  let limit = 100
  for (let i = 6; i < args.count; i++) {
    if (args.is(i, 'count') && i + 1 < args.count) limit = integerAt(args, ++i, 'COUNT must be > 0')
    else if (args.is(i, 'justid')) claim.justId = true
    else throw syntaxError()
    if (limit < 1 || limit >= 2 ** 59) throw new RangeError('COUNT must be > 0')
  }
  const group = groupOf(call)
  const candidates = group.pendingRange(first, streamIdMax, attemptsFactor * limit + 1)
  let scanned = 0
  while (
    scanned < Math.min(candidates.length, attemptsFactor * limit) &&
    claim.claimed.length + claim.deleted.length < limit
  )
    claim.tryClaim(group, candidates[scanned++]!, idleMs)
  out.array(3)
  writeId(out, candidates[scanned]?.id ?? 0n)
  claim.end(group)
  out.array(claim.deleted.length)
  for (const id of claim.deleted) writeId(out, id)
}

const since = '5.0.0'
const claimSpec = { arity: -6, flags: 'write fast', tips: anyResult, since }

export const pendingCommands: readonly CollectionSpec[] = [
  {
    name: 'xack',
    arity: -4,
    flags: 'write fast',
    keyFlags: ['RW update'],
    since,
    summary: 'Acknowledge entries that a group has delivered',
    call: xack,
  },
  {
    name: 'xpending',
    arity: -3,
    flags: 'readonly',
    keyFlags: ['RO access'],
    tips: anyResult,
    since,
    summary: 'List the entries that are not acknowledged',
    call: xpending,
  },
  {
    ...claimSpec,
    name: 'xclaim',
    keyFlags: ['RW update'],
    summary: 'Give pending entries to another consumer',
    differs:
      'the extra option `DELETED`, used by imports, keeps the id of a deleted entry pending. With `FORCE`, it also ' +
      'makes such an id pending',
    call: xclaim,
  },
  {
    ...claimSpec,
    name: 'xautoclaim',
    keyFlags: ['RW delete'],
    since: '6.2.0',
    summary: 'Give the entries that are pending for long to another consumer',
    call: xautoclaim,
  },
]
