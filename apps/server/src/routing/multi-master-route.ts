import type { CommandStore } from '@caskade/cluster'
import { joinContexts, type KeyResult, type Level, type RestoredRecord, type Stamp } from '@caskade/cluster/internal'
import type { Entry } from '@caskade/engine'
import {
  bucketLabel,
  isMultiMaster,
  type MultiMasterBucket,
  needsStrongError,
  quorumAdvice,
} from '../keyspace/bucket-table.js'
import { checkConditions } from '../keyspace/condition.js'
import { decodeOutcome } from '../keyspace/forwarded-command-format.js'
import { type KeyList, keyHash, keyName } from '../keyspace/keys.js'
import {
  applyWrites,
  type FailedCondition,
  type Operation,
  OperationList,
  withoutValue,
} from '../keyspace/operations.js'
import { RequestError } from '../keyspace/request-error.js'
import type { ClearQuorum } from './database/ranges/range-job-format.js'
import type { RangeJob, RangeJobs } from './database/ranges/range-jobs.js'
import type { LocalMember } from './member/local-member.js'
import type { BucketListing } from './multi-master/bucket-listing.js'
import type { ListedKey } from './multi-master/bucket-pages.js'
import {
  conditionalWriteOf,
  conditionsOf,
  needsLeader,
  onlyMustExist,
} from './multi-master/conditions/conditional-operations.js'
import {
  type CommandRunner,
  type ConditionalRequest,
  ConditionalRun,
} from './multi-master/conditions/conditional-run.js'
import type { ConditionalWrite } from './multi-master/conditions/conditional-write-format.js'
import type { ConditionalWrites } from './multi-master/conditions/conditional-writes.js'
import { badContext, contextFrom, contextText } from './multi-master/context-text.js'
import { type ExpiryDeps, type ExpiryRequest, ExpiryRun } from './multi-master/expiry-run.js'
import { FetchedKey, FetchedStore } from './multi-master/fetched-store.js'
import type { MultiMaster } from './multi-master/multi-master.js'
import {
  type BucketEntry,
  checkValueBytes,
  entryOf,
  errorOf,
  readBefore,
  restoredValues,
  type SuccessResult,
  siblingsOf,
  stampRead,
  valueBytesOf,
} from './multi-master/multi-master.js'
import type { OrderedRun } from './multi-master/ordered-run.js'
import { type QuorumRequest, QuorumRun } from './multi-master/quorum-run.js'
import { type CountedKeys, type KeySelection, type RangeWatcher, rangeInBucket } from './request/key-selection.js'
import { throwPartialClear } from './request/partition-error.js'
import type { Deadline } from './request/request-timeouts.js'
import { responseBytesMax, responseTooLarge } from './request/response-limits.js'
import { ConvertingSink, type ResultSink, resultFrom, settleWith } from './request/result-sink.js'
import type { Requester } from './route.js'

/** The consistency level or explicit quorum sizes that a client has requested. */
export interface Quorum {
  readonly consistency?: Level | 'strong'
  readonly r?: number
  readonly w?: number
}

export interface WriteResult {
  readonly version: number
  /** The write's timestamp. Like `context` and `siblings`, it is present only for multi-master buckets. */
  readonly timestamp?: number
  readonly context?: Uint8Array
  /** All current values of the key. Present only if siblings other than the written value remain. */
  readonly siblings?: readonly Entry[]
}

/** A put or deletion that needs no leader, and that `checkedWrites` has validated. */
export interface QuorumWrite {
  readonly operation: Operation
  readonly context: Uint8Array | undefined
  readonly level: Level | undefined
  readonly w: number | undefined
  /** Whether a put without a causal context first reads the key, and replaces the siblings that it finds. */
  readonly readsFirst?: boolean
  /** A complete set of siblings to write instead of the value of `operation`. */
  readonly restoredRecord?: RestoredRecord
  readonly stamp?: Stamp
}

/** The operations of one batch on one key, in order, and their indexes in the batch. */
export interface KeyOperations {
  readonly bucket: MultiMasterBucket
  readonly operations: Operation[]
  readonly indexes: number[]
}

/** The outcome of a key's operations. `result` is that of the write, if there was one. */
interface KeyOutcome {
  readonly failed: readonly FailedCondition[]
  readonly result: SuccessResult | undefined
}

/**
 * How a batch put without a causal context treats the key's existing siblings:
 *
 * - `add`: keeps them.
 * - `replace`: replaces the siblings that a quorum read finds, and those on the replica that accepts the write.
 * - `restore`: replaces the siblings on the replica that accepts the write. No read is needed, because only an earlier
 *   attempt of the same restore can have written the key.
 *
 * A put that replaces is idempotent. It is written as a `RestoredRecord`, so if a failed attempt survives on a replica
 * that the retry has not reached, reads show its value only once.
 */
export type PutMode = 'add' | 'replace' | 'restore'

const concurrentStampReadsMax = 1024
const noValue = Buffer.alloc(0)
/** Maximum number of a batch's conditional writes in flight. With thousands, all would time out behind each other's reads. */
const concurrentConditionsMax = 256

interface MultiMasterRouteDeps extends ExpiryDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'buckets' | 'timeouts'>
  readonly multiMaster: MultiMaster
  readonly conditionalWrites: ConditionalWrites
  readonly readOnlyCommands: CommandRunner
  readonly listing: Pick<BucketListing, 'bucketsIn'>
  readonly jobs: Pick<RangeJobs, 'total' | 'deleteListed'>
}

/**
 * Executes requests for keys of multi-master buckets. The command runs on this node, between a quorum read and a quorum
 * write (see `QuorumRun`). `Router` calls it for HTTP requests, and Redis commands use `prepare`.
 *
 * Only conditional writes go through a leader (`ConditionalWrites`). Transactions are rejected, and writes to several
 * keys are not atomic. Key counts and bulk deletions run as scatter-gather jobs (`RangeJobs`).
 */
export class MultiMasterRoute {
  readonly #deps: MultiMasterRouteDeps

  constructor(deps: MultiMasterRouteDeps) {
    this.#deps = deps
    deps.jobs.deleteListed = (bucket, listed, quorum) => this.deleteListed(bucket, listed, quorum)
  }

  /**
   * Prepares the execution of a request. Start it with `startAfter`. The bytes of the keys must not change
   * until the request has ended.
   */
  prepare(
    keys: KeyList,
    request: QuorumRequest | ExpiryRequest | ConditionalRequest,
    deadline: Deadline = this.#deps.localMember.timeouts.deadline(),
  ): OrderedRun {
    if ('modifies' in request)
      return this.prepareOnKey(keys.keyBytes(0).subarray(keys.keyStart(0), keys.keyEnd(0)), request, deadline)
    const first = this.#fetchedKey(keys, 0)
    if ('asConditional' in request && request.access === 'rewrite')
      return new ExpiryRun(this.#deps, first, request, deadline)
    if (keys.keyCount > 1) {
      const names = new Set([keyName(first.key)])
      for (let i = 1, last = first; i < keys.keyCount; i++) {
        const name = keyName(keys.keyBytes(i), keys.keyStart(i), keys.keyEnd(i))
        if (!names.has(name)) last = last.next = this.#fetchedKey(keys, i)
        names.add(name)
      }
    }
    return new QuorumRun(this.#deps, first, request, deadline)
  }

  /** Like `prepare`, for a conditional write, a script or an EXEC. */
  prepareOnKey(
    key: Uint8Array,
    request: ConditionalRequest,
    deadline: Deadline = this.#deps.localMember.timeouts.deadline(),
  ): OrderedRun {
    const runner = request.isReadOnly === true ? this.#deps.readOnlyCommands : this.#deps.conditionalWrites
    return new ConditionalRun({ runner, key, request }, deadline)
  }

  #fetchedKey(keys: KeyList, index: number): FetchedKey {
    const key = keys.keyBytes(index).subarray(keys.keyStart(index), keys.keyEnd(index))
    return new FetchedKey(this.#deps.localMember.buckets!.multiMasterOf(key)!, key)
  }

  read(
    bucket: MultiMasterBucket,
    key: Buffer,
    quorum: Quorum,
    requester: Requester,
    sink: ResultSink<BucketEntry | undefined>,
    deadline: Deadline = this.#deps.localMember.timeouts.deadline(),
  ): void {
    // A session token says nothing about multi-master keys. Without a context, only a quorum has the session's writes.
    const hasOnlyToken = quorum.consistency === 'session' && !requester.context && Boolean(requester.session)
    const context = quorum.consistency === 'session' ? joinedContexts(requester.context ?? '') : undefined
    const options = { level: hasOnlyToken ? 'quorum' : levelOf(quorum, bucket), r: quorum.r, context, isPlain: true }
    this.#deps.multiMaster.submitRead(bucket, key, options, deadline.atMs, (result) => {
      if (result.status === 'error') return sink.failed(errorOf(result))
      if (result.context.length > 0) requester.setContext(contextText(result.context))
      sink.succeeded(entryOf(key, result))
    })
  }

  /**
   * Reads a batch's multi-master keys into `found`, skipping keys whose entry in `buckets` is `undefined`. A repeated key
   * is read once. Rejects if the values exceed the limit of a response.
   */
  async readEach(
    keys: readonly Buffer[],
    buckets: readonly (MultiMasterBucket | undefined)[],
    quorum: Quorum,
    found: (BucketEntry | undefined)[],
  ): Promise<void> {
    const { multiMaster } = this.#deps
    // A batch carries no causal context, so a session read becomes a quorum read, which sees everything that the
    // session has written.
    const level = quorum.consistency === 'session' ? undefined : levelOf(quorum, buckets.find(isMultiMaster)!)
    const options = { level, r: quorum.r, isPlain: true }
    const firstByHash = new Map<number, number>()
    /** For each key, the index at which it first occurs. */
    const firsts = keys.map((key, index) => {
      const hash = keyHash(key, 0, key.length)
      const first = firstByHash.get(hash)
      if (first === undefined) firstByHash.set(hash, index)
      return first !== undefined && keys[first]!.equals(key) ? first : index
    })
    const indexes = firsts.filter((first, index) => first === index && buckets[index] !== undefined)
    const reads = indexes.map((index) => ({ bucket: buckets[index]!, key: keys[index]!, options }))
    // A value's tag does not count towards the limit.
    const results = await multiMaster.readEach(reads, responseBytesMax + reads.length + 1)
    if (results.length < reads.length) throw responseTooLarge()
    for (const [i, index] of indexes.entries()) found[index] = entryOf(keys[index]!, results[i]!)
    let bytes = 0
    for (const [index, first] of firsts.entries()) {
      const entry = buckets[index] && found[first]
      if (entry === undefined) continue
      found[index] = entry
      bytes += valueBytesOf(entry)
    }
    if (bytes > responseBytesMax) throw responseTooLarge()
  }

  /** It may throw instead of calling `sink`. */
  writeOne(
    bucket: MultiMasterBucket,
    operation: Operation,
    quorum: Quorum,
    requester: Requester,
    sink: ResultSink<WriteResult>,
    deadline?: Deadline,
  ): void {
    const { key, conditions } = operation
    if (needsLeader(operation, this.#decidesAtLeader(bucket, quorum))) {
      const decided = this.#writeAtLeader(this.#conditionalWrite(bucket, [operation], quorum)).then((outcome) => {
        for (const { version } of outcome.failed) checkConditions(conditions, version)
        return outcome.result === undefined ? { version: 0 } : writeResultOf(key, outcome.result, requester)
      })
      settleWith(sink, decided)
      return
    }
    const written = new ConvertingSink(sink, (result: SuccessResult) => {
      if (result.status === 'notFound') checkConditions(conditions, 0)
      return writeResultOf(key, result, requester)
    })
    this.#submitWrite(
      bucket,
      key,
      checkedWrites(operation, bucket, quorum)[0]!,
      onlyMustExist(operation),
      written,
      deadline,
    )
  }

  #decidesAtLeader(bucket: MultiMasterBucket, quorum: Quorum): boolean {
    return this.#deps.multiMaster.decidesAtLeader(bucket, levelOf(quorum, bucket), quorum.w)
  }

  #hasConditionalWrite({ bucket, operations }: KeyOperations, quorum: Quorum): boolean {
    if (operations.every((each) => conditionsOf(each).length === 0)) return false
    const decidesAtLeader = this.#decidesAtLeader(bucket, quorum)
    return operations.some((each, i) => needsLeader(each, decidesAtLeader || i > 0))
  }

  #conditionalWrite(bucket: MultiMasterBucket, operations: readonly Operation[], quorum: Quorum): ConditionalWrite {
    const { n } = bucket.replication
    const level = levelOf(quorum, bucket)
    const w = quorum.w ?? (level === 'all' ? n : 0)
    if (w > n) throw new RequestError('CASKADE_BAD_REQUEST', `w must be from 1 to ${n}, got ${w}`)
    return conditionalWriteOf(bucket, operations, w, this.#deps.multiMaster.clock.now())
  }

  async #writeAtLeader(write: ConditionalWrite): Promise<KeyOutcome> {
    const { conditionalWrites, multiMaster } = this.#deps
    const { reply, written } = await conditionalWrites.run(write, multiMaster.deadlineMs)
    return { failed: decodeOutcome(reply, write.command).failed, result: written }
  }

  /**
   * Writes different keys concurrently, and returns the failed conditions. It validates all operations first, and waits
   * for all keys before it throws an error.
   */
  async writeEach(keys: readonly KeyOperations[], quorum: Quorum, mode: PutMode): Promise<FailedCondition[]> {
    const { isKnown } = this.#deps.multiMaster.clock
    const writers = keys.map((each) => {
      const write = this.#writerOf(each, quorum, mode)
      // A writer has turned the TTLs of siblings into expiry times, so it must be made again after a wait for the time.
      if (isKnown) return write
      return (stamp?: Stamp) => this.#awaitTime(each, quorum).then(() => this.#writerOf(each, quorum, mode)(stamp))
    })
    // Restores and imports replace what they find, and need no order among themselves.
    const sharing = new Set(mode === 'add' ? keys.filter((each) => this.#sharesStamp(each, quorum)) : [])
    const stamp = sharing.size > 1 ? await this.#sharedStamp([...sharing], quorum) : undefined
    // Conditional writes form a few chains, in which each gets its own timeout and a failure ends the rest.
    const chains: Promise<KeyOutcome['failed']>[] = []
    let conditionalCount = 0
    const started = writers.map((write, i) => {
      if (!this.#hasConditionalWrite(keys[i]!, quorum)) return write(sharing.has(keys[i]!) ? stamp : undefined)
      const chain = conditionalCount++ % concurrentConditionsMax
      chains[chain] = chains[chain]?.then(() => write()) ?? write()
      return chains[chain]
    })
    const failed: FailedCondition[] = []
    const errors: unknown[] = []
    for (const [i, outcome] of (await Promise.allSettled(started)).entries()) {
      if (outcome.status === 'rejected') errors.push(outcome.reason)
      else
        for (const { operation, version } of outcome.value)
          failed.push({ operation: keys[i]!.indexes[operation]!, version })
    }
    if (errors.length > 0) throw batchError(errors, keys.length)
    return failed
  }

  /** Whether the key's operations are one plain write, whose timestamp only needs to follow a quorum read. */
  #sharesStamp({ bucket, operations }: KeyOperations, quorum: Quorum): boolean {
    const { multiMaster, observer } = this.#deps
    return (
      multiMaster.sharesStamps(bucket, levelOf(quorum, bucket), quorum.w) &&
      (operations.length === 1 || !observer().isOn) &&
      operations.every((each) => !each.context?.length && conditionsOf(each).length === 0)
    )
  }

  async #sharedStamp(keys: readonly KeyOperations[], quorum: Quorum): Promise<Stamp> {
    const { multiMaster } = this.#deps
    if (!multiMaster.clock.isKnown) await this.#awaitTime(keys[0]!, quorum)
    const reads: SuccessResult[] = []
    for (let at = 0; at < keys.length; at += concurrentStampReadsMax) {
      const { deadlineMs } = multiMaster
      const read = ({ bucket, operations }: KeyOperations) =>
        multiMaster.read(bucket, operations[0]!.key, stampRead, deadlineMs)
      reads.push(...(await Promise.all(keys.slice(at, at + concurrentStampReadsMax).map(read))))
    }
    return multiMaster.sharedStamp(reads)
  }

  #awaitTime(key: KeyOperations, quorum: Quorum): Promise<void> {
    const { clock, deadlineMs } = this.#deps.multiMaster
    const { bucket, operations } = key
    const needsPeer =
      this.#hasConditionalWrite(key, quorum) ||
      clock.writeNeedsPeer({ bucket, key: operations[0]!.key }, { level: levelOf(quorum, bucket), w: quorum.w })
    return clock.ready(needsPeer, deadlineMs)
  }

  /**
   * Validates a key's operations, and returns the function that writes them. Without conditions they are written in
   * order, and otherwise all or none.
   */
  #writerOf(key: KeyOperations, quorum: Quorum, mode: PutMode): (stamp?: Stamp) => Promise<KeyOutcome['failed']> {
    const { bucket, operations } = key
    const first = operations[0]!
    // A restore may repeat a key, or have siblings of a bucket that has since been replaced.
    if (mode !== 'restore' && bucket.replication.resolution.rule === 'lww')
      for (const { siblings } of operations)
        if (siblings !== undefined && siblings.length > 1) throw dropsSiblings(bucket)
    if (this.#hasConditionalWrite(key, quorum)) {
      const write = this.#conditionalWrite(bucket, operations, quorum)
      return async () => (await this.#writeAtLeader(write)).failed
    }
    let writes = this.#batchWrites(first, bucket, quorum, mode)
    for (let i = 1; i < operations.length; i++) writes.push(...this.#batchWrites(operations[i]!, bucket, quorum, mode))
    // Under `lww`, the last write replaces the others. Those matter only for their events, conditions and contexts.
    if (writes.length > 1 && bucket.replication.resolution.rule === 'lww' && !this.#deps.observer().isOn)
      writes = writes.filter(
        (each, i, { length }) => i === length - 1 || each.context !== undefined || onlyMustExist(each.operation),
      )
    return async (stamp) => {
      for (const write of writes) {
        const mustExist = onlyMustExist(write.operation)
        const { status } = await this.write(bucket, first.key, stamp ? { ...write, stamp } : write, mustExist)
        if (mustExist && status === 'notFound') return [{ operation: 0, version: 0 }]
      }
      return []
    }
  }

  /**
   * Converts one batch operation to its quorum writes, in order. Throws if the bucket does not support the operation.
   */
  #batchWrites(original: Operation, bucket: MultiMasterBucket, quorum: Quorum, mode: PutMode): QuorumWrite[] {
    const { resolution } = bucket.replication
    const { siblings } = original
    if (resolution.rule === 'lww') return checkedWrites(original, bucket, quorum)
    const replaces = mode !== 'add' && !original.context?.length
    const copied = siblings ?? (replaces && original.type === 'put' ? [original] : undefined)
    if (copied !== undefined) {
      if (siblings === undefined) checkValueBytes(bucket, original.value.length)
      const values = restoredValues(copied, this.#deps.multiMaster.clock.now())
      // The siblings are written from `restoredRecord`, and the operation's own value is ignored. A put with an empty
      // value is still needed, only to trigger the keyspace events.
      const { type, key, tag, expiresAt, ttlMs, conditions, context } = original
      const operation = { type, key, value: noValue, tag, expiresAt, ttlMs, conditions, context }
      return checkedWrites(operation, bucket, quorum, mode === 'replace', { values, replaces })
    }
    return checkedWrites(original, bucket, quorum, mode !== 'add')
  }

  /**
   * Performs one quorum write. With `mustExist`, deleting a missing key writes nothing, and returns the result of the
   * read.
   */
  write(bucket: MultiMasterBucket, key: Buffer, quorumWrite: QuorumWrite, mustExist = false): Promise<SuccessResult> {
    return resultFrom((sink) => this.#submitWrite(bucket, key, quorumWrite, mustExist, sink))
  }

  #submitWrite(
    bucket: MultiMasterBucket,
    key: Buffer,
    quorumWrite: QuorumWrite,
    mustExist: boolean,
    sink: ResultSink<SuccessResult>,
    deadline: Deadline = this.#deps.localMember.timeouts.deadline(),
  ): void {
    const { operation, context, level, w, readsFirst, restoredRecord, stamp } = quorumWrite
    const isPut = operation.type === 'put'
    // A deletion removes only the siblings that its causal context covers. If the client gave no context, read the key
    // first to obtain one.
    const readsBeforeDelete =
      mustExist || (!isPut && context === undefined && bucket.replication.resolution.rule !== 'lww')
    const operations = new OperationList([operation.key === key ? operation : { ...operation, key }])
    const observer = this.#deps.observer()
    new QuorumRun(
      this.#deps,
      new FetchedKey(bucket, key),
      {
        access: readsBeforeDelete ? 'check' : 'overwrite',
        read: readBefore(bucket, level, w),
        write: { level, w, context, restoredRecord, stamp },
        addsSibling: isPut && !readsFirst,
        body(fetched: CommandStore, clock: () => number) {
          observer.observe(fetched, (view) => applyWrites(view, operations, clock(), readsBeforeDelete))
          return true
        },
        succeeded: (fetched) => sink.succeeded(fetched.result!),
        failed: (error) => sink.failed(error),
      },
      deadline,
    ).startAfter(undefined)
  }

  async count(keys: CountedKeys, watcher: RangeWatcher): Promise<number> {
    const { partitions, slot, ...selection } = keys
    return this.#runJobs(selection, { action: { name: 'count', slot }, partitions }, watcher)
  }

  /** Deletes the selected keys in all multi-master buckets. */
  async clear(keys: KeySelection, { consistency, w }: Quorum, watcher: RangeWatcher): Promise<void> {
    const quorum = { level: consistency === 'strong' ? undefined : consistency, w }
    await this.#runJobs(keys, { action: { name: 'clear' }, quorum }, watcher).catch(throwPartialClear)
  }

  async #runJobs(
    keys: KeySelection,
    job: Omit<RangeJob, 'ranges'>,
    { onProgress, ...controls }: RangeWatcher,
  ): Promise<number> {
    const name = job.action.name === 'count' ? 'count' : 'clear'
    let total = 0
    for (const bucket of this.#deps.listing.bucketsIn(keys)) {
      const ranges = [rangeInBucket(keys, bucket.bytes)]
      total += await this.#deps.jobs.total(name, { ...job, ...controls, bucket, ranges }, onProgress)
    }
    return total
  }

  /**
   * Deletes one key that a bulk deletion's scan has found. If the scan also read the record, the deletion is
   * conditional on that version, so even a delayed deletion cannot remove a later write. Otherwise the key is read
   * first.
   *
   * Returns `changed` if the key has changed since the scan and nothing was deleted.
   */
  async deleteListed(
    bucket: MultiMasterBucket,
    { key: listed, result }: ListedKey,
    { level, w }: ClearQuorum,
  ): Promise<'deleted' | 'absent' | 'changed'> {
    const key = Buffer.from(listed)
    const operation = withoutValue('delete', key)
    if (result?.status !== 'ok') {
      const { status } = await this.write(bucket, key, { operation, context: undefined, level, w }, true)
      return status === 'notFound' ? 'absent' : 'deleted'
    }
    const { multiMaster } = this.#deps
    const write = { value: undefined, context: result.context, condition: { ifVersion: result.version }, level, w }
    const written = await new Promise<KeyResult>((done) =>
      multiMaster.submitWrite(bucket, key, write, multiMaster.deadlineMs, done),
    )
    if (written.status === 'error') {
      if (written.code === 'CASKADE_CONDITION' || written.code === 'CASKADE_TOO_MANY_SIBLINGS') return 'changed'
      throw errorOf(written)
    }
    const observer = this.#deps.observer()
    if (observer.isOn) {
      const fetched = new FetchedKey(bucket, key)
      fetched.reset(result)
      observer.observe(new FetchedStore(fetched), (view) =>
        applyWrites(view, new OperationList([operation]), multiMaster.clock.now(), true),
      )
    }
    return 'deleted'
  }
}

/** Converts the result of a key's write, and gives its causal context to the client. */
function writeResultOf(key: Buffer, result: SuccessResult, requester: Requester): WriteResult {
  const { version, context } = result
  requester.setContext(contextText(context))
  const siblings = result.status === 'ok' && result.values.length > 0 ? siblingsOf(key, result) : undefined
  const timestamp = result.status === 'ok' ? result.timestampMs : undefined
  return { version, timestamp, context, siblings }
}

/** Chooses the error of a batch with `keyCount` keys. An unknown outcome takes precedence over refusals. */
function batchError(errors: readonly unknown[], keyCount: number): unknown {
  const error = errors.find((each) => (each as RequestError).code === 'CASKADE_UNCERTAIN') ?? errors[0]
  if (keyCount === 1 || !(error instanceof RequestError)) return error
  const share = `${errors.length} of the batch's ${keyCount} multi-master keys`
  return new RequestError(
    error.code,
    `${share} failed, and the remaining keys may have been written. The first error: ${error.message}`,
  )
}

function levelOf({ consistency }: Quorum, bucket: MultiMasterBucket): Level | undefined {
  if (consistency === 'strong') throw needsStrongError('consistency=strong', bucket, quorumAdvice)
  return consistency
}

/**
 * Validates an operation and returns its writes: a single write, or one per sibling of an exported record, latest last.
 * Throws if the bucket does not support the operation. `readsFirst` applies to the first write.
 */
export function checkedWrites(
  original: Operation,
  bucket: MultiMasterBucket,
  quorum: Quorum,
  readsFirst = false,
  restoredRecord?: RestoredRecord,
): QuorumWrite[] {
  const context = original.context?.length ? original.context : undefined
  const level = levelOf(quorum, bucket)
  return (original.siblings?.toReversed() ?? [original]).map((operation, index) => {
    checkValueBytes(bucket, operation.value.length)
    return { operation, context, level, w: quorum.w, readsFirst: readsFirst && index === 0, restoredRecord }
  })
}

const dropsSiblings = (bucket: MultiMasterBucket): RequestError =>
  new RequestError(
    'CASKADE_WRONG_BUCKET_KIND',
    `the record has siblings, but the ${bucketLabel(bucket)} has the rule lww, and would keep only one: write a ` +
      'single value, or use a bucket with the rule siblings',
  )

function joinedContexts(text: string): Uint8Array {
  try {
    return text
      .split(',')
      .map((each) => contextFrom(each.trim()))
      .reduce((a, b) => joinContexts(a, b))
  } catch {
    throw badContext()
  }
}
