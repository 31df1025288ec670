import type { ErrorResult, KeyResult, ValueResult } from '@caskade/cluster'
import { type ConditionalMint, decodeContext, defaultNodeConfig, lowestMint, majority } from '@caskade/cluster/internal'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { keyName } from '../../../keyspace/keys.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { LocalMember } from '../../member/local-member.js'
import type { LeaderExecutor } from '../../strong/leader-executor.js'
import { FetchedKey, FetchedStore } from '../fetched-store.js'
import type { MultiMaster } from '../multi-master.js'
import { errorOf, type SuccessResult } from '../multi-master.js'
import type { ConditionalResult, ConditionalWrite } from './conditional-write-format.js'
import type { Reservations } from './reservations.js'
import type { ReservedStamps } from './reserved-stamps.js'

/** A conditional write that has reached the leader of its partition. */
export interface LeaderWrite {
  readonly write: ConditionalWrite
  readonly bucket: MultiMasterBucket
  readonly partition: number
  /** The write is refused unless it is minted by this time, because it would probably end with an unknown outcome. */
  readonly mintByMs: number
  readonly deadlineMs: number
}

/** One execution of a command on the record that was read. */
interface Execution {
  readonly reply: Uint8Array
  /** The key with its new value, or `undefined` if the command wrote nothing. */
  readonly changed: FetchedKey | undefined
  readonly effect: (() => void) | undefined
}

const retryPauseMsMax = 50
/** The first byte of a Redis error reply. */
const errorPrefix = 0x2d
const tooFewReplicas = 'too few replicas of the key responded'
const tooBusy = "the key's leader was too busy"
const contended = 'plain writes kept changing the key'

export const notRunError = (reason: string): RequestError =>
  new RequestError('CASKADE_UNAVAILABLE', `the conditional write was not run, because ${reason}: try again`)

export const uncertainError = (reason: string): RequestError =>
  new RequestError(
    'CASKADE_UNCERTAIN',
    `${reason}, so the conditional write may or may not have been applied: read the key`,
  )

/** Converts an error. A refusal gets `reason`, because its own message advises a smaller quorum. */
const failureOf = (result: ErrorResult, reason: string): RequestError =>
  result.code === 'CASKADE_UNAVAILABLE' ? notRunError(reason) : errorOf(result)

interface ConditionalLeaderDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime'>
  readonly multiMaster: Pick<MultiMaster, 'submitRead' | 'submitWrite'>
  readonly leader: Pick<LeaderExecutor, 'effects' | 'runOnFetched'>
  readonly reservations: Reservations
}

/**
 * Runs the conditional writes to multi-master keys in the partitions that this node leads, one at a time for each key
 * (docs/cluster/conditions.md). It reads at a majority, runs the command, and writes to a majority with a reserved
 * timestamp. `ConditionalWrites` calls it.
 */
export class ConditionalLeader {
  readonly #deps: ConditionalLeaderDeps
  readonly #localMember: ConditionalLeaderDeps['localMember']
  readonly #reservations: Reservations
  /** The end of each key's queue: a promise that resolves once all its writes have ended. */
  readonly #queues = new Map<string, Promise<unknown>>()

  constructor(deps: ConditionalLeaderDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
    this.#reservations = deps.reservations
  }

  /** Resolves to `undefined`, without any effect, if this node does not lead the partition. */
  run(request: LeaderWrite): Promise<ConditionalResult | undefined> {
    const name = keyName(request.write.key)
    const earlier = this.#queues.get(name)
    const result =
      earlier === undefined
        ? this.#runAlone(request)
        : this.#await(earlier, request, 'earlier writes to the key took too long').then(() => this.#runAlone(request))
    const onEnded = (): void => void (this.#queues.get(name) === ended && this.#queues.delete(name))
    const ended: Promise<unknown> = (earlier === undefined ? result : earlier.then(() => result)).then(onEnded, onEnded)
    this.#queues.set(name, ended)
    return result
  }

  /** Waits for `promise`, but refuses the write with `reason` once it is too late to mint it. */
  #await(promise: Promise<unknown>, { mintByMs }: LeaderWrite, reason: string): Promise<unknown> {
    const { runtime } = this.#localMember
    return new Promise((resolve, reject) => {
      const cancel = runtime.after(mintByMs - runtime.nowMs(), () => reject(notRunError(reason)))
      promise.then(resolve, reject).finally(cancel)
    })
  }

  async #runAlone(request: LeaderWrite): Promise<ConditionalResult | undefined> {
    const { write, partition, mintByMs, deadlineMs } = request
    const { runtime } = this.#localMember
    const reservations = this.#reservations
    let refusal: string | undefined
    let readAgeMsMax = defaultNodeConfig.resendIntervalMs
    for (let retries = 0; ; ) {
      if (runtime.nowMs() >= mintByMs) throw notRunError(refusal ?? tooBusy)
      const stamps = reservations.stampsOf(partition)
      if (stamps === undefined) return undefined
      if (!this.#isReserved(partition, stamps)) {
        await this.#reserve(request, stamps)
        continue
      }
      const taken = stamps.next(reservations.clockMs)
      const readAtMs = runtime.nowMs()
      const read = await this.#read(request, refusal ?? tooFewReplicas)
      // The read must end before a successor reads, or this write could get a later timestamp than the successor's.
      if (!reservations.hasLease(partition, stamps) && !(await reservations.isLatest(partition, stamps, mintByMs)))
        return undefined
      // After a stall, plain writes may have bypassed this node, and the command would bring their old value back.
      const ageMs = runtime.nowMs() - readAtMs
      if (write.modifies && ageMs > readAgeMsMax) {
        readAgeMsMax = 2 * ageMs
        continue
      }
      const { reply, changed, effect } = this.#execute(request, read)
      let written: ValueResult | undefined
      if (changed !== undefined) {
        const outcome = await this.#write(request, changed, read, stamps, taken)
        if (typeof outcome === 'string') {
          refusal = outcome
          if (retries++ > 0) await runtime.sleep(runtime.random() * Math.min(2 ** retries, retryPauseMsMax))
          continue
        }
        written = outcome
        // A successor that has read the key before the write reached a majority may have acted on the same state.
        if (!reservations.hasLease(partition, stamps) && !(await reservations.isLatest(partition, stamps, deadlineMs)))
          throw uncertainError("the key's leader has changed")
      }
      effect?.()
      return { reply, written }
    }
  }

  /** Whether the leadership has timestamps for a write. If they will run out soon, it reserves more in the background. */
  #isReserved(partition: number, stamps: ReservedStamps): boolean {
    const { clockMs } = this.#reservations
    if (!stamps.needsRenewal(clockMs)) return true
    // A failure is reported to the writes that have to wait for the reservation.
    this.#reservations.renew(partition, stamps).catch(() => {})
    return stamps.isReady(clockMs)
  }

  async #reserve(request: LeaderWrite, stamps: ReservedStamps): Promise<void> {
    const renewal = this.#reservations.renew(request.partition, stamps).catch(async (error: RequestError) => {
      if (error.code !== 'CASKADE_UNAVAILABLE' && error.code !== 'CASKADE_UNCERTAIN') throw error
      await this.#localMember.runtime.sleep(retryPauseMsMax)
    })
    await this.#await(renewal, request, "the key's leader cannot reach a majority")
  }

  #read({ bucket, write, mintByMs }: LeaderWrite, timeoutReason: string): Promise<SuccessResult> {
    return new Promise((resolve, reject) => {
      this.#deps.multiMaster.submitRead(
        bucket,
        write.key,
        { isForUpdate: true, widensTo: 'responsive' },
        mintByMs,
        (result) => (result.status === 'error' ? reject(failureOf(result, timeoutReason)) : resolve(result)),
      )
    })
  }

  #execute({ bucket, write }: LeaderWrite, read: SuccessResult): Execution {
    const { effects } = this.#deps.leader
    const fetched = new FetchedKey(bucket, write.key)
    fetched.reset(read)
    if (write.modifies && read.status === 'ok' && read.values.length > 1)
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        'the key has siblings, and this command would use only one of them: merge them first, or replace them with SET',
      )
    let reply: Uint8Array
    let effect: (() => void) | undefined
    effects.hold()
    try {
      reply = this.#deps.leader.runOnFetched(new FetchedStore(fetched, true), write.command)
    } finally {
      effect = effects.release()
    }
    return { reply, changed: fetched.isWritten && reply[0] !== errorPrefix ? fetched : undefined, effect }
  }

  /** Writes to a majority. If the write was refused and may be tried again from its read, resolves to the reason. */
  async #write(
    { bucket, write, deadlineMs }: LeaderWrite,
    { value, expiresAt }: FetchedKey,
    read: SuccessResult,
    stamps: ReservedStamps,
    taken: bigint,
  ): Promise<ValueResult | string> {
    const seen = read.context.length === 0 ? undefined : read.context
    const { stampFloorMs } = this.#localMember.node
    // A change of expiry must not win against a write that only an unreachable replica has acknowledged.
    const isBlindRewrite =
      write.modifies &&
      read.status === 'ok' &&
      read.mayMissWrites &&
      value &&
      Buffer.compare(value, read.values[0]!.value) === 0
    const stamp = isBlindRewrite
      ? lowestMint(read.context, undefined, stampFloorMs)
      : stamps.issue(taken, seen && decodeContext(seen), stampFloorMs)
    if (stamp === undefined) return tooBusy
    const { stampMs, stampLogical } = stamp
    const { key, context, siblings } = write
    const conditional: ConditionalMint = { stampMs, stampLogical, seen, repairedMs: read.repairedMs! }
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
    throw failureOf(result, tooFewReplicas)
  }
}
