import {
  type ConditionalMint,
  decodeContext,
  defaultNodeConfig,
  type ErrorResult,
  type KeyResult,
  lowestMint,
  majority,
  type ValueResult,
} from '@caskade/cluster/internal'
import type { Runtime } from '@caskade/engine/internal'
import { keyName } from '../../../keyspace/keys.js'
import type { RequestError } from '../../../keyspace/request-error.js'
import type { LocalMember } from '../../member/local-member.js'
import type { FetchedKey } from '../fetched-store.js'
import type { MultiMaster } from '../multi-master.js'
import { errorOf, type SuccessResult } from '../multi-master.js'
import { type BatchDeps, type BatchKey, CommandBatch, type Execution } from './command-batch.js'
import type { ConditionalResult, ConditionalWrite } from './conditional-write-format.js'
import { type LeaderWrite, notRunError, QueuedWrite, uncertainError } from './queued-write.js'
import type { Reservations } from './reservations.js'
import type { ReservedStamps } from './reserved-stamps.js'

/** The writes that wait for one key, in the order of their arrival. */
interface KeyQueue {
  writes: QueuedWrite[]
  /** The attempts in a row that have ended no write. */
  retries: number
  readAgeMsMax: number
}

/** A write whose reply waits until the write of its batch is acknowledged. */
interface Executed extends Execution {
  readonly queued: QueuedWrite
}

const retryPauseMsMax = 50
const tooFewReplicas = 'too few replicas of the key responded'
const tooBusy = "the key's leader was too busy"
const contended = 'plain writes kept changing the key'

/** Randomized exponential backoff. */
export const pauseBeforeRetry = (runtime: Runtime, retries: number): Promise<void> =>
  runtime.sleep(runtime.random() * Math.min(2 ** retries, retryPauseMsMax))

/** Converts an error. A refusal gets its own reason, because the message advises a smaller quorum. */
const failureOf = (result: ErrorResult): RequestError =>
  result.code === 'CASKADE_UNAVAILABLE' ? notRunError(tooFewReplicas) : errorOf(result)

interface ConditionalLeaderDeps extends BatchDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime'>
  readonly multiMaster: Pick<MultiMaster, 'clock' | 'hasOneOrder' | 'submitRead' | 'submitWrite'>
  readonly reservations: Reservations
}

/**
 * Runs the conditional writes to multi-master keys in the partitions that this node leads, one batch at a time for each
 * key (docs/internals/cluster/conditions.md). It reads at a majority, runs the commands, and writes their result to a majority with
 * a reserved timestamp. `ConditionalWrites` calls it.
 */
export class ConditionalLeader {
  readonly #deps: ConditionalLeaderDeps
  readonly #localMember: ConditionalLeaderDeps['localMember']
  readonly #reservations: Reservations
  readonly #queues = new Map<string, KeyQueue>()

  constructor(deps: ConditionalLeaderDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
    this.#reservations = deps.reservations
  }

  /** Resolves to `undefined`, without any effect, if this node does not lead the partition. */
  run(request: LeaderWrite): Promise<ConditionalResult | undefined> {
    const name = keyName(request.write.key)
    const queued = new QueuedWrite(this.#localMember.runtime, request)
    const queue = this.#queues.get(name)
    if (queue === undefined) void this.#drain(name, queued)
    else queue.writes.push(queued)
    return queued.result
  }

  hasWrites(isSelected: (key: Uint8Array) => boolean): boolean {
    return this.#queues.keys().some((name) => isSelected(Buffer.from(name, 'latin1')))
  }

  async #drain(name: string, first: QueuedWrite): Promise<void> {
    const queue: KeyQueue = { writes: [first], retries: 0, readAgeMsMax: defaultNodeConfig.resendIntervalMs }
    this.#queues.set(name, queue)
    for (;;) {
      // Writes that arrive from now on are not among these, so each shares only a read that begins after its arrival.
      const writes = queue.writes.filter((each) => each.mayRun())
      if (writes.length === 0) break
      queue.writes = [...writes]
      try {
        await this.#attempt(queue, writes)
      } catch (error) {
        for (const each of writes) each.fail(error)
      }
    }
    this.#queues.delete(name)
  }

  /** Takes the steps of a conditional write once. The writes that it does not end stay in the queue. */
  async #attempt(queue: KeyQueue, writes: readonly QueuedWrite[]): Promise<void> {
    const { runtime } = this.#localMember
    const reservations = this.#reservations
    // The latest request has the latest settings of the bucket.
    const { bucket, partition, write } = writes.at(-1)!.request
    const at = { bucket, key: write.key, partition }
    const stamps = reservations.stampsOf(partition)
    if (stamps === undefined) return handBack(writes)
    if (!this.#isReserved(partition, stamps)) return this.#reserve(writes, partition, stamps)

    const mintByMs = latestOf(writes, ({ request }) => request.mintByMs)
    const taken = stamps.next(reservations.clockMs)
    const readAtMs = runtime.nowMs()
    waitFor(writes, tooFewReplicas)
    const isHeadOnly = writes.every(({ request }) => request.write.isHeadOnly)
    const read = await this.#read(at, isHeadOnly, mintByMs)
    // The read must end before a successor reads, or this write could get a later timestamp than the successor's.
    if (!reservations.hasLease(partition, stamps) && !(await reservations.isLatest(partition, stamps, mintByMs)))
      return handBack(writes)
    waitFor(writes, tooBusy)
    // After a stall, plain writes may have bypassed this node, and a command would bring their old value back.
    const ageMs = runtime.nowMs() - readAtMs
    if (
      !this.#deps.multiMaster.hasOneOrder &&
      ageMs > queue.readAgeMsMax &&
      writes.some(({ request }) => request.write.modifies)
    ) {
      queue.readAgeMsMax = 2 * ageMs
      return
    }

    const batch = new CommandBatch(this.#deps, at, read)
    const { node } = this.#localMember
    const strong = node.strong!
    if (!strong.beginLeaderWrite(partition, node.now)) return handBack(writes)
    const executed = execute(batch, writes)
    try {
      if (executed.length > 0) await this.#commit(batch, executed, partition, stamps, taken)
    } finally {
      strong.endLeaderWrite(partition)
    }
    if (!writes[0]!.mayRun()) Object.assign(queue, { retries: 0, readAgeMsMax: defaultNodeConfig.resendIntervalMs })
    // A refused write is retried at once the first time. A postponed script needs another event loop turn.
    else if (queue.retries++ > 0 || executed.length === 0) await pauseBeforeRetry(runtime, queue.retries)
  }

  /** Whether the leadership has timestamps for a write. If they will run out soon, it reserves more in the background. */
  #isReserved(partition: number, stamps: ReservedStamps): boolean {
    const { clockMs } = this.#reservations
    if (!stamps.needsRenewal(clockMs)) return true
    // A failure is reported to the writes that have to wait for the reservation.
    this.#reservations.renew(partition, stamps).catch(() => {})
    return stamps.isReady(clockMs)
  }

  async #reserve(writes: readonly QueuedWrite[], partition: number, stamps: ReservedStamps): Promise<void> {
    waitFor(writes, "the key's leader cannot reach a majority")
    await this.#reservations.renew(partition, stamps).catch(async (error: RequestError) => {
      if (error.code !== 'CASKADE_UNAVAILABLE' && error.code !== 'CASKADE_UNCERTAIN') throw error
      await this.#localMember.runtime.sleep(retryPauseMsMax)
    })
  }

  #read({ bucket, key }: BatchKey, isHeadOnly: boolean, deadlineMs: number): Promise<SuccessResult> {
    return new Promise((resolve, reject) => {
      this.#deps.multiMaster.submitRead(
        bucket,
        key,
        { isForUpdate: true, isHeadOnly, widensTo: 'responsive' },
        deadlineMs,
        (result) => (result.status === 'error' ? reject(failureOf(result)) : resolve(result)),
      )
    })
  }

  /** Writes the result of the batch. The writes in `executed` share the outcome, and wait again after a refusal. */
  async #commit(
    batch: CommandBatch,
    executed: readonly Executed[],
    partition: number,
    stamps: ReservedStamps,
    taken: bigint,
  ): Promise<void> {
    const reservations = this.#reservations
    const deadlineMs = latestOf(executed, ({ queued }) => queued.request.deadlineMs)
    const last = executed.at(-1)!.queued
    for (const { queued } of executed) queued.onSent(deadlineMs)
    try {
      const written = await this.#write(last.request.write, batch, stamps, taken, deadlineMs)
      if (typeof written === 'string') {
        for (const { queued } of executed) queued.onRefused(written)
        return
      }
      // A successor that has read the key before the write reached a majority may have acted on the same state.
      if (!reservations.hasLease(partition, stamps) && !(await reservations.isLatest(partition, stamps, deadlineMs)))
        throw uncertainError("the key's leader has changed")
      for (const { queued, reply, effect } of executed) {
        effect?.()
        queued.end({ reply, written: queued === last ? written : undefined })
      }
    } catch (error) {
      for (const { queued } of executed) queued.fail(error)
    }
  }

  /**
   * Writes to a majority, with the options of the batch's last request: only one that writes alone has any. If the write
   * was refused and may be tried again from its read, resolves to the reason.
   */
  async #write(
    write: ConditionalWrite,
    { fetched, isBlindRewrite }: CommandBatch,
    stamps: ReservedStamps,
    taken: bigint,
    deadlineMs: number,
  ): Promise<ValueResult | string> {
    const { bucket, key, value, expiresAt } = fetched
    const read = fetched.result!
    const seen = read.context.length === 0 ? undefined : read.context
    const { stampFloorMs } = this.#localMember.node
    const { hasOneOrder } = this.#deps.multiMaster
    const revised = hasOneOrder && isRevision(write, fetched) ? read.foundWrite : undefined
    // A change of expiry must not win against a write that only an unreachable replica has acknowledged.
    const stamp =
      isBlindRewrite && !hasOneOrder
        ? lowestMint(read.context, undefined, stampFloorMs)
        : stamps.issue(taken, revised?.latest ?? (seen && decodeContext(seen)), stampFloorMs)
    if (stamp === undefined) return tooBusy
    const { stampMs, stampLogical } = stamp
    const { context, siblings } = write
    const conditional: ConditionalMint = {
      stampMs,
      stampLogical,
      seen,
      repairedMs: read.repairedMs!,
      origin: revised?.origin,
    }
    const restoredRecord = siblings && { values: siblings, replaces: context === undefined }
    const w = Math.min(write.w, bucket.replication.n) || undefined
    const result = await new Promise<KeyResult>((done) => {
      const request = { value, expiresAt, context, w, restoredRecord, conditional }
      this.#deps.multiMaster.submitWrite(bucket, key, request, deadlineMs, done)
    })
    if (result.status !== 'error') return result as ValueResult
    if (result.code === 'CASKADE_CONDITION') return contended
    // A majority has just answered the read, so the minter is about to learn that it is alive.
    const { n, w: bucketW } = bucket.replication
    if (result.code === 'CASKADE_UNAVAILABLE' && Math.max(write.w, bucketW) <= majority(n)) return tooFewReplicas
    if (result.code === 'CASKADE_UNCERTAIN') stamps.onUncertain(stamp)
    throw failureOf(result)
  }
}

/**
 * Whether a write is a revision of what it has read. Where siblings are kept, only one that stores the same value again
 * is, because a concurrent write replaces a revision along with its origin.
 */
function isRevision({ context, siblings }: ConditionalWrite, { bucket, value, found }: FetchedKey): boolean {
  if (bucket.replication.resolution.rule === 'lww') return true
  if (context !== undefined || siblings !== undefined || value === undefined || found?.values.length !== 1) return false
  return Buffer.compare(value, found.values[0]!.value) === 0
}

/**
 * Runs as many writes as fit into the batch. It ends those that have seen only the result of the read, and returns the
 * others.
 */
function execute(batch: CommandBatch, writes: readonly QueuedWrite[]): Executed[] {
  const executed: Executed[] = []
  for (const queued of writes) {
    if (!queued.mayRun()) continue
    try {
      const execution = batch.run(queued.request.write)
      if (execution === undefined) break
      const { reply, effect } = execution
      if (batch.fetched.isWritten) executed.push({ queued, reply, effect })
      else {
        effect?.()
        queued.end({ reply, written: undefined })
      }
    } catch (error) {
      queued.fail(error)
    }
  }
  return executed
}

function handBack(writes: readonly QueuedWrite[]): void {
  for (const each of writes) each.end(undefined)
}

function waitFor(writes: readonly QueuedWrite[], reason: string): void {
  for (const each of writes) each.waitsFor = reason
}

const latestOf = <T>(items: readonly T[], timeOf: (item: T) => number): number =>
  items.reduce((latest, each) => Math.max(latest, timeOf(each)), Number.NEGATIVE_INFINITY)
