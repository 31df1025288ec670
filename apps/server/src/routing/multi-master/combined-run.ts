import type { ErrorResult, KeyResult, ValueResult } from '@caskade/cluster'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import type { Partitions } from '../strong/partitions.js'
import type { FetchedKey } from './fetched-store.js'
import { errorOf, isDefaultQuorum, type SuccessResult, withoutExpired } from './multi-master.js'
import type { QuorumRequest, QuorumRun } from './quorum-run.js'

/*
 * Combines a connection's consecutive commands on one key (docs/server/internals.md#commands-on-one-multi-master-key).
 * All of them had arrived before the first began, so its result is as fresh as any of them needs. Combined writes
 * are one change in the history, which promises only the states that replicas have stored.
 */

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
function unsentRecord({ runtime }: Partitions, { value, expiresAt }: FetchedKey): SuccessResult {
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

/**
 * Goes on after `first` has succeeded. Its followers run on the record that it has read or written. Only the last of
 * their writes is replicated, and the replies from their first write on wait for it.
 */
export function runNextOnKey(partitions: Partitions, first: QuorumRun): void {
  const { clock } = partitions.multiMaster
  const combinesWrites = isCombinable(first.request) && mayReadOwnWrites(first.fetched.bucket)
  const before = recordAfter(first.fetched)
  const lastWriter = combinesWrites ? lastWriterAfter(first) : undefined
  let record = before
  let previous = first
  let firstWritten: QuorumRun | undefined
  let lastWritten: QuorumRun | undefined
  let mayWrite = lastWriter !== undefined
  for (let seenBytes = 0; record !== undefined && seenBytes < seenBytesMax; ) {
    const run = previous.nextOnKey
    if (run === undefined) break
    const readsAtQuorum = combinesWrites && run.request.access === 'read' && isCombinable(run.request)
    if (!mayWrite && (lastWritten !== undefined || !(readsAtQuorum || areSameReads(first.request, run.request)))) break
    record = withoutExpired(record, clock)
    if (record.status === 'ok') for (const { value } of record.values) seenBytes += value.length
    if (run.runOn(record)) {
      record = run.fetched.result = unsentRecord(partitions, run.fetched)
      firstWritten ??= run
      lastWritten = run
    } else if (lastWritten === undefined) run.finish()
    if (run === lastWriter) mayWrite = false
    previous = run
  }
  if (lastWritten === undefined) previous.startNext()
  else writeLast(partitions, before!, firstWritten!, lastWritten)
}

/** Replicates the write of `last`, which replaces the record `before`. Then ends the commands from `first` to `last`. */
function writeLast(partitions: Partitions, before: SuccessResult, first: QuorumRun, last: QuorumRun): void {
  const { bucket, key, value, expiresAt } = last.fetched
  const keepsSiblings = bucket.replication.resolution.rule !== 'lww'
  const replacesAll =
    (keepsSiblings || last.request.access === 'overwrite') && partitions.multiMaster.canReplaceAll(bucket)
  const context = replacesAll ? undefined : before.context
  const write = {
    value,
    expiresAt,
    context: context?.length ? context : undefined,
    replacesAll: replacesAll && keepsSiblings,
  }
  partitions.multiMaster.submitWrite(bucket, key, write, first.deadlineMs, (result: KeyResult) => {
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
    else runNextOnKey(partitions, last)
  })
}
