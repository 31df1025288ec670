import type { Asker } from '@caskade/cluster'
import { byPartition, markKeys, type Now, type PartitionStore, type RecordView } from '@caskade/cluster/internal'
import { type Entry, hiddenPrefix, hiddenSpace } from '@caskade/engine'
import {
  decodeEntries,
  decodeOutcome,
  decodeVersions,
  encodeOperations,
  encodeReads,
  encodeStoredVersionsRequest,
} from '../keyspace/forwarded-command-format.js'
import { loadKeys } from '../keyspace/key-loading.js'
import { type KeyList, keyName, rangeUnder } from '../keyspace/keys.js'
import { type FailedCondition, type RecordOperation, readRecords } from '../keyspace/operations.js'
import type { RequestError } from '../keyspace/request-error.js'
import { LeasedWork } from './database/ranges/leased-work.js'
import type { RangeJobs } from './database/ranges/range-jobs.js'
import type { LocalMember } from './member/local-member.js'
import { relayedBytesMax } from './member/published-message-format.js'
import type { BucketListing, EntryPage } from './multi-master/bucket-listing.js'
import type { KeyObserver } from './request/key-observer.js'
import {
  boundsOf,
  type CountedKeys,
  type KeySelection,
  partitionsOfRange,
  type RangeWatcher,
  selectedRanges,
} from './request/key-selection.js'
import { throwPartialClear } from './request/partition-error.js'
import { type OperationsRequest, type Request, severalPartitions } from './request/request.js'
import { Arrival, type Deadline } from './request/request-timeouts.js'
import { responseBytesMax, responseTooLarge } from './request/response-limits.js'
import type { ResultSink } from './request/result-sink.js'
import type { Consistency, OperationsResult, Requester, Route } from './route.js'
import type { ClusterScans, ListedRange } from './strong/cluster-scans.js'
import { ConfirmedReads, confirmedKeysMin } from './strong/confirmed-reads.js'
import type { LeaderResponse, Partitions } from './strong/partitions.js'
import { SessionToken } from './strong/session-token.js'
import { SinkAsker } from './strong/sink-asker.js'

/**
 * Maximum total size of the values that a batch read fetches with its initial requests, one per partition. The limit is
 * divided among those partitions. Records that do not fit are then fetched one by one.
 */
const batchBytesMax = 4 * 1024 * 1024
const ownerKeys = rangeUnder(hiddenPrefix(hiddenSpace.owner))

/** The state of a batch read in which each partition responds independently. */
interface ScatterRead {
  readonly keys: readonly Buffer[]
  readonly consistency: Consistency
  readonly session: SessionToken
  /** The records read so far, by key index. */
  readonly found: (Entry | undefined)[]
  /** Indexes of the keys whose records did not fit into the reply of their partition. */
  readonly missing: number[]
  /** Total size of the values in `found`. */
  bytes: number
}

/**
 * Adds one partition's reply to the batch read. `indexes` are the positions of that partition's keys in the batch. If
 * the reply was cut short by its size limit, the keys without an entry are added to `read.missing`, to be fetched
 * later.
 */
function addEntries(read: ScatterRead, indexes: readonly number[], entries: readonly (Entry | undefined)[]): void {
  for (let i = 0; i < entries.length; i++) {
    read.found[indexes[i]!] = entries[i]
    read.bytes += entries[i]?.value.length ?? 0
  }
  for (let i = entries.length; i < indexes.length; i++) read.missing.push(indexes[i]!)
}

/** The result of a read on this node, and the partition's version that the client has thereby seen. */
interface LocalRead<T> {
  readonly result: T
  readonly version: number
}

interface StrongRouteDeps {
  readonly localMember: Pick<
    LocalMember,
    | 'node'
    | 'runtime'
    | 'partitionCount'
    | 'partitionOf'
    | 'livingOthers'
    | 'unlessDamaged'
    | 'peers'
    | 'timeouts'
    | 'readBudget'
  >
  readonly partitions: Partitions
  readonly scans: Pick<ClusterScans, 'list'>
  readonly listing: Pick<BucketListing, 'page'>
}

/**
 * Executes requests for strong (leader-based) buckets in a cluster. `Router` calls it for HTTP requests, and Redis
 * connections call it directly.
 *
 * A command runs at its partition's leader, or as a distributed transaction if it spans partitions or has an
 * idempotency token. Session and eventual reads use the local replica if it is recent enough. Key counts and bulk
 * deletions run as scatter-gather jobs (`RangeJobs`).
 */
export class StrongRoute implements Route {
  /**
   * Maximum time for which a command may block the event loop. It is well below the 500 ms that a leader lease lasts,
   * so that the node can renew its leases in time.
   */
  readonly runMsMax = 200
  readonly messageBytesMax = relayedBytesMax
  /**
   * The bulk deletions that this node is running on behalf of the client library `@caskade/client`. Each deletion has a
   * lease, which the client must keep renewing by polling.
   */
  readonly clientClears: LeasedWork<{ readonly error: unknown; readonly mustRestart: boolean }>
  readonly confirmedReads: ConfirmedReads
  readonly #deps: StrongRouteDeps
  readonly #localMember: StrongRouteDeps['localMember']
  readonly #jobs: RangeJobs
  readonly #observer: () => KeyObserver
  #markKey: ReturnType<typeof markKeys> | undefined

  constructor(deps: StrongRouteDeps, jobs: RangeJobs, observer: () => KeyObserver) {
    this.#observer = observer
    this.#jobs = jobs
    this.clientClears = new LeasedWork(deps.localMember.runtime)
    this.confirmedReads = new ConfirmedReads(deps.localMember)
    this.#deps = deps
    this.#localMember = deps.localMember
  }

  get epoch(): number | undefined {
    const { strong, topology } = this.#localMember.node
    return strong && topology?.epoch
  }

  get localFraction(): number {
    const { partitionCount: count, node } = this.#localMember
    let localCount = 0
    for (let partition = 0; partition < count; partition++)
      if (node.strong?.status(partition)?.partial === false) localCount++
    return localCount / count
  }

  /** Whether a read has hit corruption in the local store, in which case another replica must run the command again. */
  get isHealing(): boolean {
    return this.#localMember.node.strong?.isHealing === true
  }

  partitionOf(keys: KeyList, index: number): number {
    return this.#localMember.partitionOf(keys.keyBytes(index), keys.keyStart(index), keys.keyEnd(index))
  }

  /**
   * Returns the partition that holds all the keys, or `severalPartitions`. A request without keys also runs as a
   * transaction.
   */
  locate(keys: KeyList): number {
    if (keys.keyCount === 0) return severalPartitions
    const partition = this.partitionOf(keys, 0)
    for (let i = 1; i < keys.keyCount; i++) if (this.partitionOf(keys, i) !== partition) return severalPartitions
    return partition
  }

  /** Groups the indexes of the keys by partition. */
  split(keys: KeyList): Map<number, number[]> {
    return byPartition(Array(keys.keyCount).keys(), (i) => this.partitionOf(keys, i))
  }

  /**
   * Submits an encoded command to its leader, or as a transaction. `asker` receives the reply together with
   * `replySlot`.
   */
  submit(
    request: Request,
    destination: number,
    command: Uint8Array,
    asker: Asker,
    replySlot: number,
    deadline?: Deadline,
  ): void {
    const { writes, token } = request
    if (destination !== severalPartitions && token === undefined)
      this.#deps.partitions.submit(asker, replySlot, destination, command, writes, deadline)
    else
      this.#deps.partitions.submitTransaction(
        {
          asker,
          place: replySlot,
          keys: request.lockedKeys(),
          hasOtherKeys: request.hasOtherKeys === true,
          omitsValues: request.omitsValues === true,
          isLarge: request.isLarge === true,
          command,
          writes,
          ...(token && { token }),
        },
        deadline,
      )
  }

  /** Runs a command that always needs a transaction, such as EXEC with watched keys. */
  transact(...parameters: Parameters<Partitions['transact']>): Promise<LeaderResponse> {
    return this.#deps.partitions.transact(...parameters)
  }

  /**
   * Fast path for reading one key of database 0: returns the store if this node is the leader and may answer
   * immediately. `now` must be read after the request has arrived.
   */
  storeAtLeader(keys: KeyList, partition: number, now: Now): PartitionStore | undefined {
    return this.#localMember.node.strong?.readNow(partition, keys.keyBytes(0), keys.keyStart(0), keys.keyEnd(0), now)
  }

  /**
   * Runs `read` on the local replica, if the replica has reached version `since`. Returns the result and the version
   * that the client has thereby seen, or `undefined` if the leader must answer instead.
   */
  readLocalReplica<T>(partition: number, since: number, read: (records: RecordView) => T): LocalRead<T> | undefined {
    const { strong, now } = this.#localMember.node
    const records = strong?.readHere(partition, since, now)
    return records && this.#readLocally(partition, records, read)
  }

  #readLocally<T>(partition: number, records: RecordView, read: (records: RecordView) => T): LocalRead<T> | undefined {
    const localMember = this.#localMember
    const version = localMember.node.strong!.status(partition)!.appliedTime
    const result = localMember.unlessDamaged(() => read(records))
    return this.isHealing ? undefined : { result: result!, version }
  }

  async read(
    keys: readonly Buffer[],
    consistency: Consistency,
    requester: Requester,
    isAtomic: boolean,
  ): Promise<(Entry | undefined)[]> {
    const indexesByPartition = byPartition(keys.keys(), (index) => this.#partitionOfKey(keys[index]!))
    const session = new SessionToken(requester.session)
    const readAll = () => this.#readSeparately(keys, consistency, session, indexesByPartition)
    let found: (Entry | undefined)[] | undefined
    if (!isAtomic || consistency !== 'strong' || keys.length <= 1) found = await readAll()
    else if (indexesByPartition.size > 1 && keys.length >= confirmedKeysMin)
      found = await this.confirmedReads.run(keys, readAll)
    found ??= await this.#readAtomically(keys, session, indexesByPartition.keys())
    requester.setSession(session.toString())
    return found
  }

  readOne(
    key: Buffer,
    consistency: Consistency,
    requester: Requester,
    sink: ResultSink<Entry | undefined>,
    { now, deadline }: Arrival = new Arrival(this.#localMember),
  ): void {
    const keys = [key]
    const partition = this.#partitionOfKey(key)
    const session = new SessionToken(requester.session)
    const found = (entries: readonly (Entry | undefined)[], version: number): Entry | undefined => {
      session.observe(partition, version)
      requester.setSession(session.toString())
      if (entries.length === 0) throw responseTooLarge()
      return entries[0]
    }
    const local =
      consistency === 'strong'
        ? this.#readAtLeader(partition, key, now)
        : this.#readReplica(partition, keys, consistency, session)
    if (local !== undefined) {
      sink.succeeded(found(local.result, local.version))
      return
    }
    const asker = new SinkAsker(sink, undefined, (reply, version) => found(decodeEntries(reply), version))
    this.#deps.partitions.submit(asker, 0, partition, encodeReads(keys, responseBytesMax), false, deadline)
  }

  /** Reads a key under this node's lease. Keyspace events are published only for submitted commands. */
  #readAtLeader(partition: number, key: Buffer, now: Now): LocalRead<(Entry | undefined)[]> | undefined {
    if (this.#observer().isOn) return undefined
    const records = this.#localMember.node.strong?.readNow(partition, key, 0, key.length, now)
    return records && this.#readLocally(partition, records, () => readRecords(records, [key]))
  }

  #readReplica(
    partition: number,
    keys: readonly Buffer[],
    consistency: Consistency,
    session: SessionToken,
    bytesMax?: number,
  ): LocalRead<(Entry | undefined)[]> | undefined {
    if (consistency === 'strong' || loadKeys(this.#localMember.node.records.loader, keys) !== undefined)
      return undefined
    const since = consistency === 'session' ? session.of(partition) : 0
    return this.readLocalReplica(partition, since, (records) => readRecords(records, keys, bytesMax))
  }

  /** Reads each partition on its own. Returns no entries if the values exceed `responseBytesMax`. */
  async #readSeparately(
    keys: readonly Buffer[],
    consistency: Consistency,
    session: SessionToken,
    indexesByPartition: ReadonlyMap<number, readonly number[]>,
  ): Promise<(Entry | undefined)[]> {
    const read: ScatterRead = { keys, consistency, session, found: new Array(keys.length), missing: [], bytes: 0 }
    const readFirst = () =>
      this.#readPartitions(read, indexesByPartition, Math.ceil(batchBytesMax / indexesByPartition.size))
    await readFirst()
    if (read.missing.length === 0) return read.found
    const { readBudget, timeouts } = this.#localMember
    using lease = readBudget.lease()
    const reserve = () => lease.reserve(2 * batchBytesMax, timeouts.deadline().atMs)
    const turn = reserve()
    if (turn !== undefined) {
      // Requests that wait for their turn must hold no values.
      Object.assign(read, { found: new Array(keys.length), missing: [], bytes: 0 })
      await turn
      await readFirst()
    }
    for (const [i, index] of read.missing.splice(0).entries()) {
      if (read.bytes > responseBytesMax) return []
      if (i > 0) {
        lease.settle(read.bytes)
        await reserve()
      }
      await this.#readPartitions(read, new Map([[this.#partitionOfKey(keys[index]!), [index]]]), responseBytesMax)
    }
    return read.missing.length === 0 ? read.found : []
  }

  /**
   * Reads each partition's keys, from the local replica if allowed and otherwise from the leader. `bytesMax` applies
   * per partition.
   */
  #readPartitions(
    read: ScatterRead,
    indexesByPartition: ReadonlyMap<number, readonly number[]>,
    bytesMax: number,
  ): Promise<void> {
    const { keys, consistency, session } = read
    const commands = new Map<number, Uint8Array>()
    for (const [partition, indexes] of indexesByPartition) {
      const partitionKeys = indexes.map((index) => keys[index]!)
      const local = this.#readReplica(partition, partitionKeys, consistency, session, bytesMax)
      if (local === undefined) commands.set(partition, encodeReads(partitionKeys, bytesMax))
      else {
        session.observe(partition, local.version)
        addEntries(read, indexes, local.result)
      }
    }
    return this.#deps.partitions.executeEach(commands, false, (partition, reply, version) => {
      session.observe(partition, version)
      addEntries(read, indexesByPartition.get(partition)!, decodeEntries(reply))
    })
  }

  /** Reads the keys in one transaction, or in one command if they share a partition. */
  async #readAtomically(
    keys: readonly Buffer[],
    session: SessionToken,
    partitions: Iterable<number>,
  ): Promise<(Entry | undefined)[]> {
    const locked = Array.from(new Map(keys.map((key) => [keyName(key), key])).values(), (key) => ({
      key,
      isRead: true,
    }))
    const command = encodeReads(keys, responseBytesMax)
    try {
      const { reply, version } = await this.transact({ keys: locked, command, writes: false })
      for (const partition of partitions) session.observe(partition, version)
      return decodeEntries(reply)
    } catch (error) {
      if ((error as RequestError).code === 'CASKADE_TOO_LARGE') return []
      throw error
    }
  }

  async runPerPartition(
    operations: readonly RecordOperation[],
    selected: readonly number[],
    requester: Requester,
  ): Promise<OperationsResult> {
    const session = new SessionToken(requester.session)
    const indexesByPartition = byPartition(selected, (index) => this.#partitionOfKey(operations[index]!.key))
    const commands = new Map<number, Uint8Array>()
    for (const [partition, indexes] of indexesByPartition)
      commands.set(partition, encodeOperations(indexes.map((index) => operations[index]!)))
    const failed: FailedCondition[] = []
    try {
      await this.#deps.partitions.executeEach(commands, true, (partition, reply, version) => {
        session.observe(partition, version)
        for (const each of decodeOutcome(reply, commands.get(partition)!).failed)
          failed.push({ operation: indexesByPartition.get(partition)![each.operation]!, version: each.version })
      })
    } finally {
      // Even if one partition fails, the session token must cover the writes to the others.
      requester.setSession(session.toString())
    }
    if (commands.size > 0) await this.#localMember.node.records.backpressure()
    return { failed: failed.sort((a, b) => a.operation - b.operation), version: undefined, records: [] }
  }

  run(request: OperationsRequest, requester: Requester, sink: ResultSink<OperationsResult>, arrival?: Arrival): void {
    const session = new SessionToken(requester.session)
    const { operations, token } = request
    const destination = this.locate(request)
    const command = encodeOperations(operations, token !== undefined)
    const asker = new SinkAsker(sink, request.writes ? this.#localMember.node.records : undefined, (reply, version) => {
      if (destination !== severalPartitions) session.observe(destination, version)
      else for (const { key } of operations) session.observe(this.#partitionOfKey(key), version)
      const outcome = decodeOutcome(reply, command)
      requester.setSession(session.toString())
      const home = token === undefined ? destination : this.#partitionOfKey(token)
      return destination !== severalPartitions && home === destination ? outcome : { ...outcome, version: undefined }
    })
    this.submit(request, destination, command, asker, 0, arrival?.deadline)
  }

  /**
   * Fetches the versions of stored keys for WATCH, keyed by `keyName`. A missing key has no version that could reveal
   * that it was created and deleted again before EXEC. So for a missing key, the result also includes the version of a
   * virtual key (its mark), which changes when the key is written.
   */
  async watch(keys: readonly Uint8Array[], deadline?: Deadline): Promise<Map<string, number>> {
    const versions = new Map<string, number>()
    const fetchVersions = async (partition: number, requested: readonly Uint8Array[]) => {
      const found = await this.#versions(partition, requested, deadline)
      for (const [at, key] of requested.entries()) versions.set(keyName(key), found[at]!)
      return found
    }
    const indexesByPartition = byPartition(keys.keys(), (index) => this.#partitionOfKey(keys[index]!))
    await Promise.all(
      Array.from(indexesByPartition, async ([partition, indexes]) => {
        const partitionKeys = indexes.map((index) => keys[index]!)
        const found = await fetchVersions(partition, partitionKeys)
        // To detect writes to a missing key, WATCH needs the version of a virtual key, called its mark. Each mark makes
        // the leader inspect all later writes, so request marks in a second read, and only for the missing keys. Writes
        // between the two reads need not be detected, because WATCH has not replied yet.
        const missing = partitionKeys.filter((_, at) => found[at] === 0)
        if (missing.length === 0) return
        this.#markKey ??= markKeys(this.#localMember.partitionCount)
        await fetchVersions(partition, [...missing, ...missing.map((key) => this.#markKey!(key, partition))])
      }),
    )
    return versions
  }

  async #versions(partition: number, keys: readonly Uint8Array[], deadline?: Deadline): Promise<number[]> {
    return decodeVersions(
      (await this.#deps.partitions.execute(partition, encodeStoredVersionsRequest(keys), false, deadline)).reply,
    )
  }

  /** Whether this node is a replica of the key's partition, so that its store receives all writes to the key. */
  isReplicaOf(key: Uint8Array): boolean {
    const { topology, member } = this.#localMember.node
    return (topology?.rows[this.#partitionOfKey(key)] ?? []).every(({ owners }) => owners.includes(member))
  }

  list(range: ListedRange, deadline?: Deadline): Promise<EntryPage> {
    return this.#deps.listing.page(range, deadline)
  }

  async visit(range: ListedRange, visit: (entry: Entry) => boolean, deadline?: Deadline): Promise<void> {
    let pageDeadline = deadline
    let { order } = range
    for (let after: Uint8Array | undefined = range.after ?? new Uint8Array(); after !== undefined;) {
      const page: EntryPage = await this.list({ ...range, after, order }, pageDeadline)
      pageDeadline = undefined
      if (!page.entries.every((entry) => visit(entry))) return
      after = page.last
      order = page.order
    }
  }

  count({ partitions, slot, ...keys }: CountedKeys, { isWanted, onProgress, deadline }: RangeWatcher): Promise<number> {
    const ranges = selectedRanges(keys)
    return this.#jobs.total(
      'count',
      { action: { name: 'count', slot }, ranges, partitions, isWanted, deadline },
      onProgress,
    )
  }

  /** Throws if a partition has no leader, so that a bulk deletion is refused before it has deleted anything. */
  async checkLeaders(keys: KeySelection, deadline?: Deadline): Promise<void> {
    const partitions = partitionsOfRange(boundsOf(keys), this.#localMember.partitionCount, undefined)
    // List an empty range (no key sorts below a zero byte), only to contact every leader.
    await this.#deps.scans.list({ lt: Uint8Array.of(0), ...(partitions && { partitions }) }, deadline)
  }

  async deleteKeys(keys: KeySelection, { isWanted, confirm, onProgress, deadline }: RangeWatcher): Promise<void> {
    await this.checkLeaders(keys, deadline)
    const ranges = selectedRanges(keys)
    await this.#jobs
      .total('clear', { action: { name: 'clear' }, ranges, isWanted, confirm }, onProgress)
      .catch(throwPartialClear)
  }

  /**
   * Deletes the keys of one database, or of all. Clearing all databases also removes the B-tree pages of deleted
   * collections. Clearing one leaves the pages of large collections to the background garbage collector.
   */
  async clear(database: number | undefined, deadline?: Deadline): Promise<void> {
    await this.deleteKeys({ database }, { deadline })
    if (database === undefined)
      await this.#jobs.total('clear', { action: { name: 'collect' }, ranges: [ownerKeys] }).catch(throwPartialClear)
  }

  clearRanges(): boolean {
    return false
  }

  leaderOf(key: Uint8Array): 'self' | 'other' | 'none' {
    const { node } = this.#localMember
    const partition = this.#partitionOfKey(key)
    if (node.strong?.status(partition)?.leads === true) return 'self'
    return this.#localMember.livingOthers.includes(node.topology?.rows[partition]?.at(-1)?.leader ?? 0)
      ? 'other'
      : 'none'
  }

  /**
   * Checks that a locally expired key is also missing at its leader. A read at the leader waits for uncommitted writes
   * to the key, so it sees any write in flight that extends the TTL.
   */
  confirmExpired(key: Uint8Array): Promise<boolean> {
    return this.#versions(this.#partitionOfKey(key), [key]).then(
      ([version]) => version === 0,
      () => false,
    )
  }

  #partitionOfKey(key: Uint8Array): number {
    return this.#localMember.partitionOf(key, 0, key.length)
  }
}
