import type { PackedReads } from '../multi-master/packed/packed-reads.js'
import { checkContextKey, decodeContext, decodeSession } from '../multi-master/record/context-format.js'
import { restoredSiblingsMax } from '../multi-master/record/mint-restored.js'
import { RecordError } from '../multi-master/record/record-error.js'
import { expiresAtMax } from '../multi-master/record/record-format.js'
import type { Forwarder } from '../multi-master/replication/forwarder.js'
import type { ClientRead, GetCoordinator } from '../multi-master/replication/get-coordinator.js'
import { errorResult } from '../multi-master/replication/key-result.js'
import type { MultiMasterDeps } from '../multi-master/replication/multi-master-deps.js'
import { conditionalQuorum, isQuorum, mayReplaceAllWith, membersMax } from '../multi-master/replication/quorum.js'
import { RecordPrefetch } from '../multi-master/replication/record-prefetch.js'
import { bitOf } from '../multi-master/replication/route.js'
import {
  keyBytesMax,
  keyHeadBytes,
  partitionOf,
  storedKey,
  writeStoredKey,
} from '../multi-master/replication/stored-key.js'
import type {
  ClientRequest,
  DeleteRequest,
  GetManyRequest,
  GetRequest,
  PutRequest,
  RestoredRecord,
} from '../port/client-request.js'
import { type Now, requestTimeOf } from '../port/now.js'
import type { KeyResult } from '../port/result.js'
import type { Bucket } from '../port/topology.js'
import { recordBytesMax } from '../wire/frame-format.js'
import { type ClientWrite, variableBytesOf } from '../wire/replication-messages.js'

class BadRequest extends Error {}

const noValue = new Uint8Array(0)
/** Holds one key of `prefetchWrites` at a time. Longer keys are not prefetched. */
const prefetchedKey = new Uint8Array(512)
/**
 * Read and write quorum for each consistency level. 0 means the bucket's quorum, which may change while the request is
 * in flight.
 */
const readQuorums = { one: 1, quorum: 0, all: membersMax, eventual: 1, session: 1 }
const writeQuorums = { one: 1, quorum: 0, all: membersMax, eventual: 0, session: 0 }

/** The parts of a request that decide which replicas it needs. */
export type RequestQuorum =
  | Pick<GetRequest, 'type' | 'bucket' | 'key' | 'level' | 'r' | 'isForUpdate'>
  | Pick<GetManyRequest, 'type' | 'bucket' | 'keys' | 'level' | 'r'>
  | Pick<PutRequest, 'type' | 'bucket' | 'key' | 'level' | 'w'>
  | Pick<DeleteRequest, 'type' | 'bucket' | 'key' | 'level' | 'w'>

export interface QueuedRequest {
  readonly request: ClientRequest
  readonly next: QueuedRequest | undefined
}

/**
 * Validates the multi-master requests of this node's clients for `MultiMasterNode`. It starts valid reads in
 * `PackedReads` and valid writes in `Forwarder`, and answers invalid requests with `CASKADE_BAD_REQUEST`.
 */
export class RequestIntake {
  readonly #deps: MultiMasterDeps
  readonly #gets: GetCoordinator
  readonly #reads: PackedReads
  readonly #forwarder: Forwarder
  readonly #records: RecordPrefetch

  constructor(deps: MultiMasterDeps, gets: GetCoordinator, reads: PackedReads, forwarder: Forwarder) {
    this.#reads = reads
    this.#deps = deps
    this.#gets = gets
    this.#forwarder = forwarder
    this.#records = new RecordPrefetch(deps)
  }

  /**
   * Prefetches the records that this node will overwrite for the first requests of a queue. Returns the request at which
   * that batch ends.
   */
  prefetchWrites(first: QueuedRequest): QueuedRequest | undefined {
    const { routes, self } = this.#deps
    let next: QueuedRequest | undefined = first
    let count = 0
    for (let i = 0, hasCapacity = true; next !== undefined && hasCapacity && i < 256; i++, next = next.next) {
      const { request } = next
      if (request.type !== 'put' && request.type !== 'delete') continue
      const bucket = routes.bucket(request.bucket)
      if (bucket === undefined || keyHeadBytes + request.key.length > prefetchedKey.length) continue
      const end = writeStoredKey(prefetchedKey, bucket.number, request.key)
      const partition = partitionOf(prefetchedKey, routes.topology.partitions, end)
      const { members, minters } = routes.route(partition, bucket.n)
      if (members[minters[0]!] !== self) continue
      hasCapacity = this.#records.add(partition, bucket.n, prefetchedKey, 0, end)
      count++
    }
    if (count > 0) this.#records.run(false)
    return next
  }

  /** Whether this node's own replica is not enough for the request. */
  needsPeer(request: RequestQuorum): boolean {
    const { routes, self } = this.#deps
    const bucket = routes.bucket(request.bucket)
    if (bucket === undefined) return false
    const isRead = request.type === 'get' || request.type === 'getMany'
    const needed = replicasNeeded(request, bucket)
    return (request.type === 'getMany' ? request.keys : [request.key]).some((key) => {
      const partition = partitionOf(storedKey(bucket.number, key), routes.topology.partitions)
      const route = isRead ? routes.route(partition, bucket.n) : routes.writeRoute(partition, bucket)
      return !isQuorum(isRead ? route.readSets : route.writeSets, bitOf(route, self), needed)
    })
  }

  request(request: ClientRequest, now: Now): void {
    const { routes, sink } = this.#deps
    const { id } = request
    try {
      const bucket = routes.bucket(request.bucket)
      if (bucket === undefined)
        throw new BadRequest(`there is no bucket ${JSON.stringify(request.bucket)}: create it first`)
      if (request.type === 'getMany') this.#getMany(request, bucket, now)
      else if (request.type !== 'get') {
        const key = keyOf(bucket, request.key)
        this.#write(id, bucket, key, writeOf(request, bucket, key, now), request.deadlineMs, now)
      } else if (this.#admitsReads(id, 1))
        this.#reads.start(readOf(request, bucket, request.key, request.sessionContext, sink, id), now)
    } catch (error) {
      if (!(error instanceof BadRequest || error instanceof RecordError)) throw error
      sink.reply(id, errorResult('CASKADE_BAD_REQUEST', error.message))
    }
  }

  /**
   * Starts a write. If this node is a replica of the key, it first loads the key's current record from disk, because it
   * needs that record to assign the write's version or to merge the write. It also waits for a throttled store.
   */
  #write(id: number, bucket: Bucket, key: Uint8Array, write: ClientWrite, deadlineMs: number, now: Now): void {
    const { routes, loads, self, store } = this.#deps
    if ((store.needsLoads || loads.isThrottling) && now.monotonicMs < deadlineMs) {
      const partition = partitionOf(key, routes.topology.partitions)
      if (routes.route(partition, bucket.n).members.includes(self) && loads.mustWaitToWrite(partition, key)) {
        const resume = (later: Now): void => this.#write(id, bucket, key, write, deadlineMs, later)
        loads.postpone(key, variableBytesOf(write), deadlineMs, resume)
        return
      }
    }
    this.#forwarder.start(id, bucket, key, write, deadlineMs, now)
  }

  #getMany(request: GetManyRequest, bucket: Bucket, now: Now): void {
    const { sink, config } = this.#deps
    const { id, keys, sessionContexts: contexts } = request
    if (keys.length > config.batchKeysMax)
      throw new BadRequest(`a request must have at most ${config.batchKeysMax} keys, got ${keys.length}`)
    if (contexts !== undefined && contexts.length !== keys.length)
      throw new BadRequest(
        `sessionContexts must have one entry for each of ${keys.length} keys, got ${contexts.length}`,
      )
    const results = new Array<KeyResult>(keys.length)
    let remaining = keys.length
    const batch = {
      reply(index: number, result: KeyResult) {
        results[index] = result
        if (--remaining === 0) sink.reply(id, { status: 'many', results })
      },
    }
    const reads = keys.map((key, index) => readOf(request, bucket, key, contexts?.[index], batch, index))
    if (remaining === 0) sink.reply(id, { status: 'many', results })
    else if (this.#admitsReads(id, remaining)) for (const read of reads) this.#reads.start(read, now)
  }

  /**
   * Whether `count` more reads fit within the in-flight limit. If not, answers the request with `CASKADE_OVERLOADED`.
   */
  #admitsReads(id: number, count: number): boolean {
    if (this.#gets.table.pending.size + this.#reads.size + count <= this.#deps.config.requestsInFlightMax) return true
    this.#deps.sink.reply(id, errorResult('CASKADE_OVERLOADED', 'too many reads are in progress: retry later'))
    return false
  }
}

function replicasNeeded(request: RequestQuorum, bucket: Bucket): number {
  const { level = 'quorum' } = request
  if (request.type === 'put' || request.type === 'delete')
    return level === 'eventual' ? 1 : (request.w ?? (writeQuorums[level] || bucket.w))
  const r = request.r ?? (readQuorums[level] || bucket.r)
  return request.type === 'get' && request.isForUpdate ? Math.max(r, conditionalQuorum(bucket)) : r
}

function readOf(
  request: GetRequest | GetManyRequest,
  bucket: Bucket,
  clientKey: Uint8Array,
  context: Uint8Array | undefined,
  client: ClientRead['client'],
  id: number,
): ClientRead {
  const { level = 'quorum', deadlineMs } = request
  const key = keyOf(bucket, clientKey)
  const session = level === 'session' && context?.length ? decodeSession(context) : undefined
  if (session !== undefined) for (const each of session) checkContextKey(each, key)
  const r = request.r === undefined ? readQuorums[level] : checkedInteger('r', request.r, 1, bucket.n)
  const isForUpdate = request.type === 'get' && request.isForUpdate
  const widensTo = request.type === 'get' ? request.widensTo : undefined
  const isPlain = request.type === 'get' && request.isPlain === true
  // A merge function needs whole values.
  const isHeadOnly = request.type === 'get' && request.isHeadOnly === true && bucket.resolution.rule !== 'merge'
  return { client, id, bucket, key, r, session, isForUpdate, widensTo, isPlain, isHeadOnly, deadlineMs }
}

function writeOf(request: PutRequest | DeleteRequest, bucket: Bucket, key: Uint8Array, now: Now): ClientWrite {
  const { level = 'quorum', condition, conditional, requestId } = request
  const context = request.context?.length ? request.context : undefined
  if (context !== undefined) checkContextKey(decodeContext(context), key)
  const put = request.type === 'put' ? request : undefined
  const value = put?.value ?? noValue
  if (value.length > recordBytesMax)
    throw new BadRequest(`a value must have at most ${recordBytesMax} bytes, got ${value.length}`)
  const addsValues = !mayReplaceAllWith(put?.restoredRecord)
  if (request.replacesAll && (context || condition || conditional || addsValues || level === 'eventual'))
    throw new BadRequest(
      'replacesAll needs a plain write: of one value, without a context or condition, and not at the level eventual',
    )
  if (request.stamp && (conditional || bucket.resolution.rule !== 'lww'))
    throw new BadRequest('a timestamp needs a plain write in a bucket with the rule lww')
  const ifVersion = condition && ('ifVersion' in condition ? condition.ifVersion : 0)
  return {
    endsAtMs: Math.min(requestTimeOf(now) + Math.ceil(request.deadlineMs - now.monotonicMs), expiresAtMax),
    w: request.w === undefined ? writeQuorums[level] : checkedInteger('w', request.w, 1, bucket.n),
    sloppy: level === 'eventual' && conditional === undefined,
    tombstone: put === undefined,
    expiresAt: expiryOf(put?.expiresAt ?? 0),
    requestHigh: (requestId?.high ?? 0) >>> 0,
    requestLow: (requestId?.low ?? 0) >>> 0,
    ifVersion: ifVersion === undefined ? -1 : checkedInteger('ifVersion', ifVersion, 0, 2 ** 52),
    context,
    value,
    restoredRecord: put?.restoredRecord && checkedRestoredRecord(put.restoredRecord, bucket),
    conditional,
    stamp: request.stamp,
    replacesAll: request.replacesAll === true && bucket.resolution.rule !== 'lww',
  }
}

const expiryOf = (expiresAt: number): number =>
  checkedInteger('expiresAt', Math.min(Math.ceil(expiresAt), expiresAtMax), 0, expiresAtMax)

function checkedRestoredRecord({ values, replaces }: RestoredRecord, { resolution }: Bucket): RestoredRecord {
  if (resolution.rule === 'lww') throw new BadRequest('a bucket with the rule lww cannot store siblings')
  checkedInteger('the number of siblings', values.length, 1, restoredSiblingsMax)
  return { values: values.map(({ value, expiresAt }) => ({ value, expiresAt: expiryOf(expiresAt) })), replaces }
}

function keyOf(bucket: Bucket, key: Uint8Array): Uint8Array {
  if (key.length >= 1 && key.length <= keyBytesMax) return storedKey(bucket.number, key)
  throw new BadRequest(`a key must have 1 to ${keyBytesMax} bytes, got ${key.length}`)
}

function checkedInteger(name: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value
  throw new BadRequest(`${name} must be from ${min} to ${max}, got ${value}`)
}
