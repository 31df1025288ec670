import type { CommandStore } from '@caskade/cluster'
import {
  type ErrorResult,
  type KeyResult,
  type Level,
  mayMissWrites,
  mayReplaceAllWith,
  type RestoredRecord,
  type Stamp,
} from '@caskade/cluster/internal'
import { sameSlices } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import type { Effects } from '../../keyspace/effects.js'
import type { KeyObserver } from '../request/key-observer.js'
import type { Deadline } from '../request/request-timeouts.js'
import { runNextOnKey } from './combined-run.js'
import { type FetchedKey, FetchedStore } from './fetched-store.js'
import type { MultiMaster } from './multi-master.js'
import {
  errorOf,
  expiryIn,
  isDefaultQuorum,
  type KeyRead,
  type ReadOptions,
  type SuccessResult,
  stampRead,
} from './multi-master.js'
import { OrderedRun } from './ordered-run.js'
import { valueBytesIn } from './value-sizes.js'

/**
 * How a command uses its keys in multi-master buckets:
 *
 * - `read`: writes nothing.
 * - `overwrite`: writes without reading the record (a blind write).
 * - `check`: depends on the record, but not on its value. It is a conditional write unless its caller or its bucket has
 *   chosen availability: see `MultiMaster.decidesAtLeader`.
 * - `rewrite`: writes the same value again, with a different expiry. See `ExpiryRun`.
 */
export type QuorumAccess = 'read' | 'overwrite' | 'check' | 'rewrite'

/** How a request reads and writes its keys. */
export interface QuorumOptions {
  readonly access: QuorumAccess
  /** Options for reading the keys. Defaults to each bucket's settings. */
  readonly read?: ReadOptions
  /**
   * Options for writing the keys. Without a causal context, a write replaces the siblings that a quorum read would
   * find.
   */
  readonly write?: {
    readonly level?: Level
    readonly w?: number
    readonly context?: Uint8Array
    readonly restoredRecord?: RestoredRecord
    readonly stamp?: Stamp | undefined
  }
  /** Whether a write without a causal context adds a sibling, instead of replacing the existing siblings. */
  readonly addsSibling?: boolean
  /** Whether the client gets the causal context of this read. */
  readonly returnsContext?: boolean
}

/** A request whose keys are all in multi-master buckets. */
export interface QuorumRequest extends QuorumOptions {
  /**
   * Runs the command against `store`, which holds each key's newest value (the latest of its siblings). It is called
   * again if the request is retried. Returning false discards the command's writes.
   */
  body(store: CommandStore, clock: () => number): boolean
  /** Called with the first key when the request has succeeded. Either this or `failed` is called, once. */
  succeeded(fetched: FetchedKey): void
  failed(error: unknown): void
}

export interface QuorumDeps {
  readonly runtime: Runtime
  readonly multiMaster: Pick<
    MultiMaster,
    'clock' | 'canReplaceAll' | 'sharesStamps' | 'sharedStamp' | 'submitRead' | 'readEach' | 'submitWrite'
  >
  readonly effects: Effects
  readonly observer: () => KeyObserver
}

/** Maximum number of bytes that a multi-key command may read. Strong buckets in a cluster have the same limit. */
const readBytesMax = 12 << 20
const retryPauseMsMax = 100
const quorum: ReadOptions = {}

const failure = (code: ErrorResult['code'], message: string): ErrorResult => ({ status: 'error', code, message })
const tooLong = failure('CASKADE_BAD_REQUEST', 'in a cluster, a command may read at most 12 MiB: split it')
const partialFailure = failure(
  'CASKADE_UNCERTAIN',
  'The command may have run for some of its keys, and not for others.',
)
const contended = failure(
  'CASKADE_UNAVAILABLE',
  'The command has not run: other clients keep changing the key. Try again.',
)
const hasSiblings = failure(
  'CASKADE_BAD_REQUEST',
  'the key has siblings, and a new expiry would keep only one of them: merge them first, or replace them with SET',
)

/**
 * Executes one request in multi-master (leaderless) buckets: reads its keys at a quorum, runs the command locally, and
 * writes the results at a quorum. `MultiMasterRoute` creates one instance per request.
 *
 * A write that does not depend on the old record skips the read where possible. Writes that are rejected because of
 * concurrent writers are retried after a new read. Side effects such as keyspace events run only on success. The keys
 * are not written atomically, so a failure after some keys were written is reported as `CASKADE_UNCERTAIN`.
 */
export class QuorumRun extends OrderedRun {
  readonly request: QuorumRequest
  /** The first key. */
  readonly fetched: FetchedKey
  /** Whether the request must make its own reads and writes, because a combined write was refused. */
  runsAlone = false
  /** Whether the values that the request has read may be shortened. */
  hasOnlyHeads = false
  /** False if the key has been found to have siblings, so that it gets no new expiry. */
  protected mayRewrite = true
  readonly #deps: QuorumDeps
  readonly #observer: KeyObserver
  /** Number of reads or writes in flight. */
  #pendingCount = 0
  #retries = 0
  /** Keys whose writes were rejected, because concurrent writers have changed them or added too many siblings. */
  #refused: FetchedKey[] | undefined
  #hasWritten = false
  #error: ErrorResult | undefined
  /** The error that the command has thrown. */
  #thrown: unknown
  #effect: (() => void) | undefined
  /** The timestamp of the keys that `#sharesStamp`. */
  #stamp: Stamp | undefined

  constructor(deps: QuorumDeps, fetched: FetchedKey, request: QuorumRequest, deadline: Deadline) {
    super(fetched.key, deadline)
    this.#deps = deps
    this.#observer = deps.observer()
    this.request = request
    this.fetched = fetched
  }

  start(): void {
    this.fetched.reset(undefined)
    if (this.#deps.multiMaster.clock.isKnown || this.request.access === 'read') this.#read(this.request.read ?? quorum)
    else this.#startWithTime()
  }

  /** Starts a write on a node that does not know the time yet. It must wait before it computes any expiry time. */
  #startWithTime(): void {
    const { clock } = this.#deps.multiMaster
    let needsPeer = false
    for (let each: FetchedKey | undefined = this.fetched; each; each = each.next)
      needsPeer ||= clock.writeNeedsPeer(each, this.request.write)
    clock.ready(needsPeer, this.deadlineMs).then(
      () => this.#read(this.request.read ?? quorum),
      (error: unknown) => {
        this.request.failed(error)
        this.startNext()
      },
    )
  }

  /** The next request, if it may run on the record that this one leaves. Keyspace events need every write and read. */
  get nextOnKey(): QuorumRun | undefined {
    const { next, fetched } = this
    if (!(next instanceof QuorumRun) || next.runsAlone || this.#observer.isOn) return undefined
    // The next request would skip the wait in `start`.
    if (!this.#deps.multiMaster.clock.isKnown) return undefined
    // A read whose value may be stored again, such as DUMP, must verify the checksum itself.
    if (next.request.access === 'read' && next.request.read?.isPlain !== true) return undefined
    const { key } = next.fetched
    const isSingle = fetched.next === undefined && next.fetched.next === undefined
    return isSingle && sameSlices(key, 0, key.length, fetched.key, 0, fetched.key.length) ? next : undefined
  }

  /** Runs the command on this record instead of reading one. Returns whether it has buffered a write. */
  runOn(record: SuccessResult): boolean {
    this.fetched.reset(record)
    this.#runBody()
    return this.fetched.isWritten
  }

  /** Reports the outcome of a command whose writes, if any, have succeeded. */
  finish(): void {
    if (this.#thrown === undefined) {
      this.#effect?.()
      this.request.succeeded(this.fetched)
    } else this.request.failed(this.#thrown)
  }

  /** Reads these keys, or else all. */
  #read(options: ReadOptions, keys?: readonly FetchedKey[]): void {
    // A command on one key has no limit, so that the key can be read and replaced however many siblings it has.
    if (this.fetched.next !== undefined && this.request.access === 'read' && options.isHeadOnly !== true) {
      this.#readValues(options)
      return
    }
    if (keys !== undefined) for (const fetched of keys) this.#readKey(fetched, options)
    else for (let each: FetchedKey | undefined = this.fetched; each; each = each.next) this.#readKey(each, options)
    if (this.#pendingCount === 0) this.#run()
  }

  #readValues(options: ReadOptions): void {
    const all: FetchedKey[] = []
    for (let each: FetchedKey | undefined = this.fetched; each; each = each.next) all.push(each)
    const reads = all.map(({ bucket, key }): KeyRead => ({ bucket, key, options }))
    const onFailure = (error: unknown): void => {
      this.request.failed(error)
      this.startNext()
    }
    this.#deps.multiMaster
      .readEach(reads, readBytesMax + 1, () => this.deadlineMs)
      .then((results) => {
        if (results.reduce((sum, each) => sum + valueBytesIn(each), 0) > readBytesMax)
          return onFailure(errorOf(tooLong))
        for (const [i, each] of all.entries()) each.reset(results[i])
        this.#run()
      }, onFailure)
  }

  #readKey(fetched: FetchedKey, options: ReadOptions): void {
    const { access } = this.request
    const { bucket, key } = fetched
    // An overwrite reads for the causal context of the key's siblings, unless its replicas can find them. With keyspace
    // events on, it always reads, because the events `new` and `del` depend on the previous record.
    const ignoresRecord = access === 'overwrite' && !this.#needsSiblings(bucket)
    const isForStamp = this.#sharesStamp(bucket)
    const isBlind = access === 'overwrite' && !this.#observer.isOn && (ignoresRecord || this.#canReplaceAll(bucket))
    if (isBlind && !isForStamp) return
    // If the read missed an acknowledged write, `DEL` or `EXPIRE` would do nothing, and `SET` would add a sibling.
    const isWidened = access !== 'read' && !ignoresRecord && mayMissWrites(bucket.replication)
    let read: ReadOptions = isForStamp ? stampRead : isWidened ? { ...options, widensTo: 'responsive' } : options
    if (access === 'check' || access === 'overwrite') read = { ...read, isHeadOnly: true }
    this.hasOnlyHeads = read.isHeadOnly === true
    this.#pendingCount++
    this.#deps.multiMaster.submitRead(bucket, key, read, this.deadlineMs, (result) => this.#onRead(fetched, result))
  }

  #onRead(fetched: FetchedKey, result: KeyResult): void {
    if (result.status === 'error') this.#error = result
    fetched.reset(result.status === 'error' || this.#error !== undefined ? undefined : result)
    if (--this.#pendingCount > 0) return
    if (this.#error !== undefined) this.#end()
    // This read was for a retry. If some of the command's keys are already written, the command must not run again, so
    // resend only the writes that were rejected.
    else if (this.#hasWritten) for (const refused of this.#refused!.splice(0)) this.#write(refused)
    else this.#run()
  }

  #run(): void {
    this.#refused = undefined
    this.#runBody()
    this.#stamp = this.request.write?.stamp ?? this.#sharedStamp()
    for (let each: FetchedKey | undefined = this.fetched; each; each = each.next) if (each.isWritten) this.#write(each)
    if (this.#pendingCount === 0) this.#end()
  }

  /** Whether the request overwrites several keys, and must have one order with others on those of this bucket. */
  #sharesStamp(bucket: MultiMasterBucket): boolean {
    if (this.fetched.next === undefined || this.request.access !== 'overwrite') return false
    return this.#deps.multiMaster.sharesStamps(bucket)
  }

  #sharedStamp(): Stamp | undefined {
    if (this.fetched.next === undefined) return undefined
    const reads: SuccessResult[] = []
    for (let each: FetchedKey | undefined = this.fetched; each; each = each.next)
      if (each.result !== undefined && this.#sharesStamp(each.bucket)) reads.push(each.result)
    return reads.length === 0 ? undefined : this.#deps.multiMaster.sharedStamp(reads)
  }

  #runBody(): void {
    const { clock } = this.#deps.multiMaster
    const { effects } = this.#deps
    let writes = false
    this.#thrown = undefined
    effects.hold()
    try {
      writes = this.request.body(new FetchedStore(this.fetched), clock.now)
    } catch (error) {
      this.#thrown = error
    }
    this.#effect = effects.release()
    for (let each: FetchedKey | undefined = this.fetched; each; each = each.next) {
      each.isWritten &&= writes
      if (each.isWritten && each.value !== undefined) each.expiresAt = expiryIn(each.bucket, each.expiresAt, clock)
    }
  }

  #write(fetched: FetchedKey): void {
    const { bucket, key, found, value, expiresAt } = fetched
    const { access, write: options, addsSibling } = this.request
    const isRewrite = access === 'rewrite' && value !== undefined
    if (isRewrite && (found!.values.length > 1 || !this.mayRewrite)) {
      this.#error = hasSiblings
      return
    }
    // Changing an expiry writes the old value again. Make that write conditional, so that it cannot overwrite a
    // concurrent write.
    const condition = isRewrite ? { ifVersion: found!.version } : undefined
    // The context of the read would not cover a change of expiry since then, whose value would remain as a sibling.
    const replacesAll =
      !isRewrite && this.#needsSiblings(bucket) && (fetched.result === undefined || this.#canReplaceAll(bucket))
    // A timestamp is refused only if a fence has passed it, so a retry takes one from its minter.
    const stamp = this.#retries === 0 && (options?.stamp || this.#sharesStamp(bucket)) ? this.#stamp : undefined
    const context = options?.context ?? (addsSibling || replacesAll || stamp ? undefined : found?.context)
    const write = {
      value,
      expiresAt,
      context,
      condition,
      level: options?.level,
      w: options?.w,
      restoredRecord: options?.restoredRecord,
      replacesAll,
      stamp,
    }
    this.#pendingCount++
    this.#deps.multiMaster.submitWrite(bucket, key, write, this.deadlineMs, (result) =>
      this.#onWritten(fetched, result),
    )
  }

  #onWritten(fetched: FetchedKey, result: KeyResult): void {
    if (result.status !== 'error') {
      this.#hasWritten = true
      fetched.result = result
    } else if (
      result.code === 'CASKADE_CONDITION' ||
      (result.code === 'CASKADE_TOO_MANY_SIBLINGS' && this.#replacesOwnRead)
    ) {
      this.#refused ??= []
      this.#refused.push(fetched)
    } else if (this.#error?.code !== 'CASKADE_UNCERTAIN') this.#error = result
    if (--this.#pendingCount > 0) return
    if (this.#error === undefined && this.#refused?.length) this.retry(this.#refused)
    else this.#end()
  }

  /** Whether the write must replace siblings that its client has not named. */
  #needsSiblings({ replication }: MultiMasterBucket): boolean {
    return this.#replacesOwnRead && replication.resolution.rule !== 'lww'
  }

  #canReplaceAll(bucket: MultiMasterBucket): boolean {
    const { write } = this.request
    const isUsual = isDefaultQuorum(write?.level, write?.w) && mayReplaceAllWith(write?.restoredRecord)
    return isUsual && this.#deps.multiMaster.canReplaceAll(bucket)
  }

  get #replacesOwnRead(): boolean {
    return this.request.write?.context === undefined && this.request.addsSibling !== true
  }

  /**
   * Retries the request, starting with its quorum read, after a randomised exponential backoff and until the deadline.
   * This is safe because a rejected write was not applied.
   */
  protected retry(refused: readonly FetchedKey[]): void {
    const { runtime } = this.#deps
    const pauseMs = runtime.random() * Math.min(2 ** ++this.#retries, retryPauseMsMax)
    // Retry only if enough time remains. A write that starts just before the deadline would time out with an unknown
    // outcome (`CASKADE_UNCERTAIN`).
    if (runtime.nowMs() + pauseMs + retryPauseMsMax < this.deadlineMs) {
      runtime.after(pauseMs, () => this.#read(this.request.read ?? quorum, this.#hasWritten ? refused : undefined))
      return
    }
    this.#error = contended
    this.#end()
  }

  #end(): void {
    if (this.#error === undefined) this.finish()
    else this.request.failed(errorOf(this.#hasWritten ? partialFailure : this.#error))
    if (this.#error === undefined && this.nextOnKey !== undefined) runNextOnKey(this.#deps, this)
    else this.startNext()
  }
}
