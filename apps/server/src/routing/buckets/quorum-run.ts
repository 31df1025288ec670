import type { CommandStore, ErrorResult, KeyResult, Level } from '@caskade/cluster'
import type { RestoredRecord } from '@caskade/cluster/internal'
import type { Partitions } from '../partitions.js'
import type { KeyObserver } from '../route.js'
import type { FetchedKey, FetchedStore } from './fetched-store.js'
import { errorOf, type ReadOptions } from './multi-master.js'

/**
 * What a body does with keys of multi-master buckets:
 *
 * - `read`: writes nothing.
 * - `overwrite`: does not look at the record before.
 * - `replace`: looks at it, but keeps nothing of its value.
 * - `rewrite`: writes the same value again, with another expiry.
 */
export type QuorumAccess = 'read' | 'overwrite' | 'replace' | 'rewrite'

/** A request whose keys are all in multi-master buckets. */
export interface QuorumRequest {
  readonly access: QuorumAccess
  /** How its keys are read. Absent: as their buckets say. */
  readonly read?: ReadOptions
  /** How they are written. Without a context, a write replaces the siblings that the read has found. */
  readonly write?: {
    readonly level?: Level
    readonly w?: number
    readonly context?: Uint8Array
    readonly restoredRecord?: RestoredRecord
  }
  /** Without a context, its write replaces no sibling. */
  readonly addsSibling?: boolean
  /** It sees the latest sibling of each key, and may run several times. False: its writes are dropped. */
  body(store: CommandStore): boolean
  /** One of these two is called once. */
  succeeded(keys: readonly FetchedKey[]): void
  failed(error: unknown): void
}

/** As for commands in strong buckets of a cluster. */
const readBytesMax = 12 << 20
const rewritesMax = 8
const retryPauseMsMax = 100
const quorum: ReadOptions = {}

const failure = (code: ErrorResult['code'], message: string): ErrorResult => ({ status: 'error', code, message })
const tooLong = failure('CASKADE_BAD_REQUEST', 'in a cluster, a command reads at most 12 MiB: split it')
const partialFailure = failure(
  'CASKADE_UNCERTAIN',
  'The command may have run for some of its keys, and not for others.',
)
const contended = failure('CASKADE_UNAVAILABLE', 'The command has not run: others keep writing the key.')
const hasSiblings = failure(
  'CASKADE_BAD_REQUEST',
  'the key has siblings, and a new expiry would keep only one of them: merge them first, or replace them with SET',
)

/** Reads the keys of a request at a quorum, runs its body here, and writes at a quorum. Keyspace events follow. */
export class QuorumRun {
  readonly #partitions: Partitions
  readonly #observer: KeyObserver
  readonly #request: QuorumRequest
  readonly #store: FetchedStore
  readonly #deadlineMs: number
  /** Reads or writes without a result. */
  #pendingCount = 0
  #readBytes = 0
  #rewrites = 0
  #retries = 0
  /** Keys that were not written, because concurrent writers have added too many siblings since the read. */
  #refused: FetchedKey[] | undefined
  #hasWritten = false
  #error: ErrorResult | undefined
  #effect: (() => void) | undefined
  #next: QuorumRun | undefined
  #hasEnded = false

  constructor(partitions: Partitions, observer: KeyObserver, store: FetchedStore, request: QuorumRequest) {
    // Before a time to live is counted from the clock.
    partitions.node.clusterClock?.trust()
    this.#partitions = partitions
    this.#observer = observer
    this.#request = request
    this.#store = store
    const { key } = store.keys[0]!
    const isRefused = partitions.isOverdue && partitions.isDown(partitions.of(key, 0, key.length))
    this.#deadlineMs = isRefused ? partitions.runtime.nowMs() : partitions.multiMaster.deadlineMs
  }

  /** Begins when `earlier` has ended. */
  startAfter(earlier: QuorumRun | undefined): void {
    if (earlier === undefined || earlier.#hasEnded) this.#read(this.#request.read ?? quorum)
    else earlier.#next = this
  }

  #read(options: ReadOptions, keys: readonly FetchedKey[] = this.#store.keys): void {
    const { access } = this.#request
    // The events `new` and `del` depend on the record before.
    const isBlind = access === 'overwrite' && !this.#observer.isOn
    const needsContext = this.#replacesOwnRead
    this.#readBytes = 0
    for (const fetched of keys) {
      const { bucket, key } = fetched
      // Siblings are replaced only with their context.
      if (isBlind && (!needsContext || bucket.replication.resolution.rule === 'lww')) continue
      this.#pendingCount++
      this.#partitions.multiMaster.submitRead(bucket, key, options, this.#deadlineMs, (result) =>
        this.#onRead(fetched, result),
      )
    }
    if (this.#pendingCount === 0) this.#run()
  }

  #onRead(fetched: FetchedKey, result: KeyResult): void {
    if (result.status === 'error') this.#error = result
    else fetched.result = result
    if (result.status === 'ok') for (const { value } of result.values) this.#readBytes += value.length
    // A single key can always be read and replaced, however many siblings merges have given it.
    if (this.#readBytes > readBytesMax && this.#store.keys.length > 1) this.#error = tooLong
    fetched.found = result.status === 'ok' && this.#error === undefined ? result : undefined
    fetched.isWritten = false
    if (--this.#pendingCount > 0) return
    if (this.#error !== undefined) this.#end()
    // Once some keys are written, the body must not run again: its reply and its writes to the other keys stand.
    else if (this.#hasWritten) for (const refused of this.#refused!.splice(0)) this.#write(refused)
    else this.#run()
  }

  #run(): void {
    const { effects } = this.#partitions
    let writes: boolean
    this.#refused = undefined
    effects.hold()
    try {
      writes = this.#request.body(this.#store)
    } catch (error) {
      effects.release()
      this.#end(error)
      return
    }
    this.#effect = effects.release()
    if (writes) for (const fetched of this.#store.keys) if (fetched.isWritten) this.#write(fetched)
    if (this.#pendingCount === 0) this.#end()
  }

  #write(fetched: FetchedKey): void {
    const { bucket, key, found, value, expiresAt } = fetched
    const { access, write: options, addsSibling } = this.#request
    const isRewrite = access === 'rewrite' && value !== undefined
    if (isRewrite && found!.values.length > 1) {
      this.#error = hasSiblings
      return
    }
    // The old value must not replace one that was written meanwhile.
    const condition = isRewrite ? { ifVersion: found!.version } : undefined
    const context = options?.context ?? (addsSibling ? undefined : found?.context)
    const write = {
      value,
      expiresAt,
      context,
      condition,
      level: options?.level,
      w: options?.w,
      restoredRecord: options?.restoredRecord,
    }
    this.#pendingCount++
    this.#partitions.multiMaster.submitWrite(bucket, key, write, this.#deadlineMs, (result) =>
      this.#onWritten(fetched, result),
    )
  }

  #onWritten(fetched: FetchedKey, result: KeyResult): void {
    if (result.status !== 'error') {
      this.#hasWritten = true
      fetched.result = result
    } else if (result.code === 'CASKADE_TOO_MANY_SIBLINGS' && this.#replacesOwnRead) {
      this.#refused ??= []
      this.#refused.push(fetched)
    } else if (this.#error?.code !== 'CASKADE_UNCERTAIN') this.#error = result
    if (--this.#pendingCount > 0) return
    if (this.#error?.code === 'CASKADE_CONDITION') this.#rewrite()
    else if (this.#error === undefined && this.#refused?.length) this.#retry(this.#refused)
    else this.#end()
  }

  get #replacesOwnRead(): boolean {
    return this.#request.write?.context === undefined && this.#request.addsSibling !== true
  }

  /** Reads again after a random pause, until the deadline. A refused write was not applied, so this is safe. */
  #retry(refused: readonly FetchedKey[]): void {
    const { runtime } = this.#partitions
    const pauseMs = runtime.random() * Math.min(2 ** ++this.#retries, retryPauseMsMax)
    // A write that starts just before the deadline would end as UNCERTAIN.
    if (runtime.nowMs() + pauseMs + retryPauseMsMax < this.#deadlineMs) {
      runtime.after(pauseMs, () => this.#read(this.#request.read ?? quorum, this.#hasWritten ? refused : undefined))
      return
    }
    this.#error = contended
    this.#end()
  }

  /** The owner that mints had another record than the quorum. If that stays so, a read of all owners makes them equal. */
  #rewrite(): void {
    this.#error = ++this.#rewrites < rewritesMax ? undefined : contended
    if (this.#error === undefined) this.#read(this.#rewrites === rewritesMax / 2 ? { level: 'all' } : quorum)
    else this.#end()
  }

  #end(error: unknown = this.#error && errorOf(this.#hasWritten ? partialFailure : this.#error)): void {
    this.#hasEnded = true
    if (error === undefined) {
      this.#effect?.()
      this.#request.succeeded(this.#store.keys)
    } else this.#request.failed(error)
    this.#store.keys.length = 0
    this.#next?.startAfter(undefined)
  }
}
