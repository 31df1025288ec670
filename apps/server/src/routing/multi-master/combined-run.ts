import type { ErrorResult, KeyResult, ValueResult } from '@caskade/cluster/internal'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import type { FetchedKey } from './fetched-store.js'
import { errorOf, isDefaultQuorum, type SuccessResult, withoutExpired } from './multi-master.js'
import type { QuorumDeps, QuorumRequest, QuorumRun } from './quorum-run.js'

/*
 * Combines a connection's consecutive commands on one key (docs/internals/server.md#commands-on-one-multi-master-key).
 * All of them had arrived before the first began, so its result is as fresh as any of them needs. Combined writes
 * are one change in the history, which promises only the states that replicas have stored.
 */

type CombinedDeps = Pick<QuorumDeps, 'runtime' | 'multiMaster'>

/** Limit on the value bytes that commands see in one step. It bounds the time of the step, and the replies that it holds. */
const seenBytesMax = 4 << 20
const noContext = new Uint8Array()
const notRun: ErrorResult = {
  status: 'error',
  code: 'CASKADE_UNAVAILABLE',
  message: 'The command has not run: an earlier write of its key has an unknown outcome.',
}

/** Whether a request reads and writes at its bucket's quorums, and its write would replace the whole record. */
const isCombinable = ({ access, read, write, addsSibling }: QuorumRequest): boolean =>
  access !== 'rewrite' &&
  addsSibling !== true &&
  isDefaultQuorum(read?.level, read?.r) &&
  isDefaultQuorum(write?.level, write?.w) &&
  write?.context === undefined &&
  write?.restoredRecord === undefined

const isQuorumRead = (request: QuorumRequest): boolean => request.access === 'read' && isCombinable(request)

const areSameReads = (a: QuorumRequest, b: QuorumRequest): boolean =>
  a.access === 'read' &&
  b.access === 'read' &&
  a.read?.level === b.read?.level &&
  a.read?.r === b.read?.r &&
  a.read?.context === b.read?.context

/**
 * Whether the record of an acknowledged write is what a quorum read could return next. Later reads must find the write
 * (r + w > n), and the write must have met whatever earlier reads have returned or writes have left (w >= r).
 */
const mayReadOwnWrites = ({ replication: { n, r, w } }: MultiMasterBucket): boolean => r + w > n && w >= r

/** The record that an acknowledged write has left. Like the write's result, it computes the other fields lazily. */
class WrittenRecord implements ValueResult {
  readonly status = 'ok'
  readonly values: ValueResult['values']
  readonly timestampMs: number
  readonly #result: ValueResult

  constructor(value: Uint8Array, expiresAt: number, result: ValueResult) {
    this.timestampMs = result.timestampMs
    this.values = [{ value, timestampMs: this.timestampMs, expiresAt }]
    this.#result = result
  }

  get version(): number {
    return this.#result.version
  }

  get context(): Uint8Array {
    return this.#result.context
  }
}

/** Returns what a read would find after the key's command has succeeded, or `undefined` if that is not known. */
function recordAfter({ result, isWritten, value, expiresAt }: FetchedKey): SuccessResult | undefined {
  if (!isWritten || result?.status !== 'ok' || result.values.length > 0) return result
  return value === undefined
    ? { status: 'notFound', version: 0, context: result.context }
    : new WrittenRecord(value, expiresAt, result)
}

/**
 * Returns the record of a write that no replica will see. Its version is random, as a version looks to a client, so no
 * condition on it holds.
 */
function unsentRecord({ runtime }: CombinedDeps, { value, expiresAt }: FetchedKey): SuccessResult {
  if (value === undefined) return { status: 'notFound', version: 0, context: noContext }
  const version = 1 + Math.floor(runtime.random() * (2 ** 48 - 1))
  return { status: 'ok', values: [{ value, timestampMs: 0, expiresAt }], version, context: noContext, timestampMs: 0 }
}

/** Returns the last command that may write and may be combined with `first`. */
function lastWriterAfter(first: QuorumRun): QuorumRun | undefined {
  const keepsSiblings = first.fetched.bucket.replication.resolution.rule !== 'lww'
  let last: QuorumRun | undefined
  for (let run = first.nextOnKey; run !== undefined && isCombinable(run.request); run = run.nextOnKey) {
    if (run.request.access !== 'read') last = run
    // A context says which siblings its client has seen, so the write that it covers must exist.
    else if (last !== undefined && keepsSiblings && run.request.returnsContext === true) break
  }
  return last
}

/** Runs consecutive commands on one record in memory. Each command sees the buffered writes of those before it. */
class CombinedStep {
  /** The latest command that has run. */
  latest: QuorumRun
  /** The first and the last command that have buffered a write. */
  writers: { readonly first: QuorumRun; last: QuorumRun } | undefined
  readonly #deps: CombinedDeps
  #record: SuccessResult
  #seenBytes = 0

  /** `record` is what the command `ended` has left. */
  constructor(deps: CombinedDeps, ended: QuorumRun, record: SuccessResult) {
    this.latest = ended
    this.#deps = deps
    this.#record = record
  }

  /** Runs the next commands on the key, until `mayRun` refuses one or they have seen `seenBytesMax`. */
  runWhile(mayRun: (run: QuorumRun) => boolean): void {
    while (this.#seenBytes < seenBytesMax) {
      const run = this.latest.nextOnKey
      if (run === undefined || !mayRun(run)) return
      this.#run(run)
    }
  }

  #run(run: QuorumRun): void {
    const record = withoutExpired(this.#record, this.#deps.multiMaster.clock)
    if (record.status === 'ok') for (const { value } of record.values) this.#seenBytes += value.length
    this.#record = record
    this.latest = run
    if (run.runOn(record)) {
      this.#record = run.fetched.result = unsentRecord(this.#deps, run.fetched)
      this.writers ??= { first: run, last: run }
      this.writers.last = run
    }
    // From the first buffered write on, replies wait until the writes are replicated.
    if (this.writers === undefined) run.finish()
  }
}

/**
 * Goes on after `ended` has succeeded, with the commands that wait for it on its key. They run on the record that it has
 * left, and only the last of their writes is replicated. Commands behind that write run again afterwards.
 */
export function runNextOnKey(deps: CombinedDeps, ended: QuorumRun): void {
  const record = recordAfter(ended.fetched)
  if (record === undefined) return void ended.startNext()
  const step = new CombinedStep(deps, ended, record)
  const isAtQuorum = isCombinable(ended.request) && mayReadOwnWrites(ended.fetched.bucket)
  const isShort = ended.hasOnlyHeads && !ended.fetched.isWritten && record.status === 'ok'

  // First run all commands up to the last one that may write.
  const lastWriter = isAtQuorum && !isShort ? lastWriterAfter(ended) : undefined
  if (lastWriter !== undefined) step.runWhile(() => step.latest !== lastWriter)
  if (step.writers !== undefined) return void writeLast(deps, record, step.writers.first, step.writers.last)

  // The record is unchanged, so it also answers the reads for which it is fresh enough.
  step.runWhile(
    ({ request }) =>
      (!isShort || request.read?.isHeadOnly === true) &&
      (areSameReads(ended.request, request) || (isAtQuorum && isQuorumRead(request))),
  )
  step.latest.startNext()
}

/** Replicates the write of `last`, which replaces the record `before`. Then ends the commands from `first` to `last`. */
function writeLast(deps: CombinedDeps, before: SuccessResult, first: QuorumRun, last: QuorumRun): void {
  const { bucket, key, value, expiresAt } = last.fetched
  const keepsSiblings = bucket.replication.resolution.rule !== 'lww'
  const replacesAll = (keepsSiblings || last.request.access === 'overwrite') && deps.multiMaster.canReplaceAll(bucket)
  const context = replacesAll ? undefined : before.context
  const write = {
    value,
    expiresAt,
    context: context?.length ? context : undefined,
    replacesAll,
  }
  deps.multiMaster.submitWrite(bucket, key, write, first.deadlineMs, (result: KeyResult) => {
    const isRefused = result.status === 'error' && result.code !== 'CASKADE_UNCERTAIN'
    for (let run = first; ; run = run.next as QuorumRun) {
      const { fetched, request } = run
      if (isRefused) run.runsAlone = true
      // A read must not run again, because it could then see a later write of its own pipeline.
      else if (result.status === 'error') request.failed(errorOf(fetched.isWritten ? result : notRun))
      else {
        if (run === last) fetched.result = result
        // Under `lww`, a context only sets a lower bound for later writes and reads, so a later one is as good.
        else if (request.returnsContext === true) fetched.result = { ...fetched.result!, context: result.context }
        run.finish()
      }
      if (run === last) break
    }
    if (isRefused) first.start()
    else if (result.status === 'error') last.startNext()
    else runNextOnKey(deps, last)
  })
}
