import type { Level } from '@caskade/cluster/internal'
import { type Entry, type Store, slotOfKey } from '@caskade/engine'
import { Collector, type MemberPage, type Runtime, realRuntime } from '@caskade/engine/internal'
import { bucketChangingError, type MultiMasterBucket } from '../keyspace/bucket-table.js'
import { encodeMembersRead, memberPageIn, readWithMembers } from '../keyspace/collection-read.js'
import { checkConditions } from '../keyspace/condition.js'
import { Effects } from '../keyspace/effects.js'
import {
  decodeEntries,
  decodeMemberPage,
  encodeMemberPageRead,
  type MemberPageRead,
} from '../keyspace/forwarded-command-format.js'
import { type KeyRange, keyName } from '../keyspace/keys.js'
import { type FailedCondition, type Operation, unobserved, withoutValue } from '../keyspace/operations.js'
import { RequestError } from '../keyspace/request-error.js'
import { LimitedBuckets } from './buckets/limited-buckets.js'
import type { ClusterParts } from './cluster-parts.js'
import { BucketMoves } from './database/bucket-moves.js'
import { NodeEnv } from './database/node-env.js'
import { NodeEviction } from './database/node-eviction.js'
import { NodeHistory } from './database/node-history.js'
import { NodeIndexes } from './database/node-indexes.js'
import type { LocalMember } from './member/local-member.js'
import { requireTopology } from './member/protocol-gate.js'
import type { EntryPage } from './multi-master/bucket-listing.js'
import { conditionsOf } from './multi-master/conditions/conditional-operations.js'
import { contextFrom } from './multi-master/context-text.js'
import type { BucketEntry } from './multi-master/multi-master.js'
import {
  checkedWrites,
  type KeyOperations,
  MultiMasterRoute,
  type PutMode,
  type Quorum,
  type WriteResult,
} from './multi-master-route.js'
import type { KeyObserver } from './request/key-observer.js'
import { type CountedKeys, type KeySelection, type RangeWatcher, reportTo } from './request/key-selection.js'
import { LargeInputs, largeInputsBytes } from './request/large-inputs.js'
import { atQuorum, OperationsRequest, type Request } from './request/request.js'
import { bucketAt, refusalOf } from './request/request-refusal.js'
import type { Arrival, Deadline } from './request/request-timeouts.js'
import { responseTooLarge } from './request/response-limits.js'
import { ConvertingSink, type ResultSink, resultFrom, settleWith } from './request/result-sink.js'
import { Traffic } from './request/traffic.js'
import type { Consistency, OperationsResult, Requester, Route } from './route.js'
import { StandaloneRoute } from './standalone-route.js'
import type { ListedRange } from './strong/cluster-scans.js'
import type { CommandServices } from './strong/leader-executor.js'
import { emptySession, SessionToken } from './strong/session-token.js'
import { checkStrongQuorum } from './strong/strong-quorum.js'
import { StrongRoute } from './strong-route.js'

export interface RouterOptions {
  readonly store: Store
  /** The node's cluster side. Absent if the node cannot be part of one. */
  readonly clusterParts?: ClusterParts | undefined
  /** The number of partitions. A standalone node uses the number that it would have as a cluster. */
  readonly partitionCount?: number
  /** Defaults to the runtime of `clusterParts`, or else to `realRuntime`. */
  readonly runtime?: Runtime | undefined
  /** The budget of `LargeInputs`. Defaults to that of a node with ample memory. */
  readonly inputBytesMax?: number
  /** Called when a background task has failed and will retry, or when a setting cannot be honoured. */
  readonly onWarning?: (event: string, error: Error) => void
}

/** Maps a requested consistency level to the one used for reads in strong buckets, which is at least as strict. */
const strongConsistencyByLevel: Record<Level | 'strong', Consistency> = {
  strong: 'strong',
  all: 'strong',
  quorum: 'strong',
  session: 'session',
  one: 'eventual',
  eventual: 'eventual',
}

/**
 * Validates the requests of all ports, and dispatches each one to a route, which executes it: on the local store
 * (standalone), at partition leaders (strong), or at a quorum of replicas (multi-master). It owns the routes and the
 * node's database features: indexes, history, eviction and the collection garbage collector.
 *
 * HTTP handlers call methods such as `submitRead`, `submitWrite` and `transact`. Redis connections call `refusal`
 * and `locate`, then use the route directly. Every request must pass `refusal` before it runs. See
 * docs/internals/server.md#the-path-of-a-request.
 */
export class Router {
  readonly store: Store
  /** Like `localMember`, which is one of them, they are `undefined` if this node cannot be part of a cluster. */
  readonly clusterParts: ClusterParts | undefined
  readonly localMember: LocalMember | undefined
  readonly runtime: Runtime
  readonly env: NodeEnv
  readonly traffic: Traffic
  readonly largeInputs: LargeInputs
  readonly effects: Effects
  readonly indexes: NodeIndexes
  readonly history: NodeHistory
  readonly garbage: Collector
  readonly eviction: NodeEviction
  readonly buckets: LimitedBuckets
  /**
   * Executes a cluster's requests at partition leaders, whereas `multiMaster` executes them at a quorum of replicas.
   * Both are `undefined` if this node cannot be part of a cluster.
   */
  readonly strong: StrongRoute | undefined
  readonly multiMaster: MultiMasterRoute | undefined
  readonly #standalone: StandaloneRoute
  #observer: KeyObserver = { isOn: false, observe: unobserved, flushed() {} }

  constructor({ store, clusterParts, partitionCount = 1, runtime, inputBytesMax, onWarning }: RouterOptions) {
    const observer = () => this.#observer
    this.store = store
    const localMember = clusterParts?.localMember
    this.clusterParts = clusterParts
    this.localMember = localMember
    this.runtime = runtime ?? localMember?.runtime ?? realRuntime
    this.env = new NodeEnv(store, clusterParts, this.runtime)
    this.traffic = new Traffic(this.runtime)
    this.largeInputs = new LargeInputs(inputBytesMax ?? largeInputsBytes, this.runtime)
    this.garbage = new Collector(this.env, (error) => onWarning?.('pages-not-removed', error))
    this.eviction = new NodeEviction(this.env, clusterParts, {
      observer,
      onGarbage: () => this.garbage.wake(),
      onError: (error) => onWarning?.('keys-not-evicted', error),
      onPolicyWarning: (message) => onWarning?.('lfu-runs-as-lru', new Error(message)),
    })
    this.effects = clusterParts?.leader.effects ?? new Effects()
    this.history = new NodeHistory(this.env, localMember)
    this.#standalone = new StandaloneRoute(store, this.runtime, partitionCount, observer, () => this.route)
    this.indexes = new NodeIndexes(this.env, clusterParts, (error) => onWarning?.('index-not-built', error))
    const jobs = this.env.cluster?.jobs
    if (jobs !== undefined) jobs.collect = (ownerKeys, round) => this.garbage.collect(ownerKeys, round)
    this.strong = clusterParts && new StrongRoute(clusterParts, jobs!, observer)
    this.multiMaster =
      clusterParts &&
      new MultiMasterRoute({
        ...clusterParts,
        runtime: clusterParts.localMember.runtime,
        effects: this.effects,
        observer,
        jobs: jobs!,
      })
    const bucketMoves = clusterParts && new BucketMoves({ ...clusterParts, env: this.env.cluster!, keys: this })
    this.buckets = new LimitedBuckets(this.env, bucketMoves && { localMember: localMember!, bucketMoves })
  }

  /** Installs the Redis command layer. Call it once, before the first request. */
  serve(services: CommandServices): void {
    this.#observer = services.observer
    this.clusterParts?.leader.serve(services)
  }

  /**
   * Makes a standalone node's running key scans fail when they next yield to the event loop. Closing the store does not
   * stop a scan, so a count of a billion keys would otherwise keep a stopped node's process running for minutes.
   */
  stopListings(): void {
    this.#standalone.isStopped = true
  }

  /**
   * The executor for keys outside multi-master buckets. It switches from the local store (`StandaloneRoute`) to
   * partition leaders (`StrongRoute`) when another node joins or a bucket is created.
   */
  get route(): Route {
    return this.localMember?.isClustered === true ? this.strong! : this.#standalone
  }

  /**
   * Returns the error with which to reject a request, or `undefined` if it may run. Every request is checked here,
   * including each command of a script.
   */
  refusal(request: Request): RequestError | undefined {
    return refusalOf(request, this.localMember?.buckets)
  }

  /** Returns a request's destination in a cluster: its partition, `severalPartitions` or `atQuorum`. */
  locate(request: Request): number {
    const { buckets } = this.localMember!
    if (buckets !== undefined && !request.database)
      for (let i = 0; i < request.keyCount; i++) if (bucketAt(buckets, request, i) !== undefined) return atQuorum
    return this.strong!.locate(request)
  }

  /** Groups the indexes of the keys of a request whose destination is `atQuorum` by the kind of their buckets. */
  splitByKind(request: Request): { strong: number[]; multiMaster: number[] } {
    const { strong = [], multiMaster = [] } = Object.groupBy(Array(request.keyCount).keys(), (i) =>
      bucketAt(this.localMember!.buckets!, request, i) === undefined ? 'strong' : 'multiMaster',
    )
    return { strong, multiMaster }
  }

  /** Returns the multi-master bucket of a key in database 0, or `undefined` if the key is in a strong bucket. */
  multiMasterOf(key: Uint8Array): MultiMasterBucket | undefined {
    return this.localMember?.buckets?.multiMasterOf(key)
  }

  /**
   * Checks a request's permissions and keys, and throws if it is rejected. Also samples its keys for the admin page.
   */
  #admit(request: OperationsRequest, requester: Requester): void {
    requester.checkPermissions?.(request.operations)
    const refusal = this.refusal(request)
    if (refusal !== undefined) throw refusal
    const { traffic } = this
    if (traffic.isWatched) for (const { key } of request.operations) if (traffic.shouldSample()) traffic.sample(key)
  }

  /** Returns a promise if a request for these keys must wait for the window of a move. It rejects at the deadline. */
  #whileHeld(items: readonly { readonly key: Uint8Array }[], deadline?: Deadline): Promise<void> | undefined {
    const localMember = this.localMember!
    const { held } = localMember.buckets ?? {}
    if (held === undefined || !items.some(({ key }) => held.has(key))) return undefined
    const until = deadline ?? localMember.timeouts.deadline()
    if (this.runtime.nowMs() >= until.atMs) return Promise.reject(bucketChangingError(localMember.buckets!.move!))
    return localMember.windowEnded(until).then(() => this.#whileHeld(items, until))
  }

  /** Whether a move has a window, for which some requests must wait. */
  get #isHolding(): boolean {
    return this.localMember?.buckets?.held !== undefined
  }

  /** Reads one record. It may throw instead of calling `sink`. */
  submitRead(
    key: Buffer,
    quorum: Quorum,
    requester: Requester,
    sink: ResultSink<BucketEntry | undefined>,
    arrival?: Arrival,
  ): void {
    const held = this.#isHolding && this.#whileHeld([{ key }], arrival?.deadline)
    if (held)
      return void settleWith(
        sink,
        held.then(() => this.read(key, quorum, requester)),
      )
    this.#admit(new OperationsRequest([withoutValue('get', key)]), requester)
    const bucket = this.multiMasterOf(key)
    if (bucket === undefined) this.route.readOne(key, this.#consistencyOf(quorum, [key]), requester, sink, arrival)
    else {
      keepSession(requester)
      this.multiMaster!.read(bucket, key, quorum, requester, sink, arrival?.deadline)
    }
  }

  read(key: Buffer, quorum: Quorum, requester: Requester): Promise<BucketEntry | undefined> {
    return resultFrom((sink) => this.submitRead(key, quorum, requester, sink))
  }

  /**
   * Reads a collection, such as a hash or a list, together with its elements. Call it after `read` has shown that the
   * key holds a collection. See `readWithMembers`.
   */
  async readMembers(key: Buffer): Promise<Entry | undefined> {
    const { localMember } = this
    if (localMember?.isClustered !== true) return readWithMembers(this.store, key)
    const { reply } = await this.clusterParts!.partitions.execute(
      localMember.partitionOf(key, 0, key.length),
      encodeMembersRead(key),
      false,
    )
    return decodeEntries(reply)[0]
  }

  /**
   * Reads a page of a collection's members at the key's leader. Returns `undefined` if the key holds no collection. The
   * caller must check the user's permissions.
   */
  async readMemberPage(read: MemberPageRead): Promise<MemberPage | undefined> {
    const { key } = read
    const { localMember } = this
    if (this.#isHolding) await this.#whileHeld([read])
    const refusal = this.refusal(new OperationsRequest([withoutValue('get', key)]))
    if (refusal !== undefined) throw refusal
    if (localMember?.isClustered !== true) return memberPageIn(this.store, read)
    if (this.multiMasterOf(key) !== undefined) return undefined
    requireTopology(localMember)
    const { reply } = await this.clusterParts!.partitions.execute(
      localMember.partitionOf(key, 0, key.length),
      encodeMemberPageRead(read),
      false,
    )
    return decodeMemberPage(reply)
  }

  /**
   * Reads keys from any buckets. For `isAtomic`, see `Route.read`. Multi-master keys are always read independently of
   * each other.
   */
  async readMany(
    keys: readonly Buffer[],
    quorum: Quorum,
    requester: Requester,
    isAtomic: boolean,
  ): Promise<(BucketEntry | undefined)[]> {
    const reads = keys.map((key) => withoutValue('get', key))
    if (this.#isHolding) await this.#whileHeld(reads)
    this.#admit(new OperationsRequest(reads), requester)
    const buckets = keys.map((key) => this.multiMasterOf(key))
    const strongKeys = keys.filter((_, i) => buckets[i] === undefined)
    if (strongKeys.length === keys.length) return this.#readStrong(keys, quorum, requester, isAtomic)
    keepSession(requester)
    const strong = strongKeys.length === 0 ? [] : await this.#readStrong(strongKeys, quorum, requester, isAtomic)
    const found: (BucketEntry | undefined)[] = buckets.map((bucket) =>
      bucket === undefined ? strong.shift() : undefined,
    )
    await this.multiMaster!.readEach(keys, buckets, quorum, found)
    return found
  }

  async #readStrong(keys: readonly Buffer[], quorum: Quorum, requester: Requester, isAtomic: boolean) {
    const found = await this.route.read(keys, this.#consistencyOf(quorum, keys), requester, isAtomic)
    if (found.length !== keys.length) throw responseTooLarge()
    return found
  }

  /** Returns the consistency of a read of these strong keys. Throws if they have fewer replicas than `r`. */
  #consistencyOf({ consistency = 'strong', r }: Quorum, keys: readonly Buffer[]): Consistency {
    if (r === undefined) return strongConsistencyByLevel[consistency]
    for (const key of keys) checkStrongQuorum(this.localMember, 'r', r, key)
    // Only a linearizable read is sure to see all that `r` replicas have.
    return 'strong'
  }

  /** Rejects the options that a write to a strong bucket cannot honour. Without `key`, it may reach all partitions. */
  #checkStrong({ context, siblings }: Operation, { consistency, w }: Quorum, key: Uint8Array | undefined): void {
    if (w !== undefined) checkStrongQuorum(this.localMember, 'w', w, key)
    else if (consistency === 'all') throw needsMultiMaster('a write with consistency=all')
    if (context !== undefined) throw needsMultiMaster('a context')
    if (siblings !== undefined) throw needsMultiMaster('a record with siblings')
  }

  /** Applies one put or deletion. It may throw instead of calling `sink`. */
  submitWrite(
    input: Operation,
    quorum: Quorum,
    requester: Requester,
    sink: ResultSink<WriteResult>,
    arrival?: Arrival,
  ): void {
    const held = this.#isHolding && this.#whileHeld([input], arrival?.deadline)
    if (held)
      return void settleWith(
        sink,
        held.then(() => this.write(input, quorum, requester)),
      )
    const operation = requester.context === undefined ? input : { ...input, context: contextFrom(requester.context) }
    const request = new OperationsRequest([operation])
    this.#admit(request, requester)
    const bucket = this.multiMasterOf(operation.key)
    if (bucket !== undefined) {
      keepSession(requester)
      this.multiMaster!.writeOne(bucket, operation, quorum, requester, sink, arrival?.deadline)
      return
    }
    this.#checkStrong(operation, quorum, operation.key)
    const checked = new ConvertingSink(sink, ({ failed, version = 0 }: OperationsResult) => {
      for (const { version: found } of failed) checkConditions(operation.conditions, found)
      return { version }
    })
    this.route.run(request, requester, checked, arrival)
  }

  write(operation: Operation, quorum: Quorum, requester: Requester): Promise<WriteResult> {
    return resultFrom((sink) => this.submitWrite(operation, quorum, requester, sink))
  }

  /**
   * Applies all operations or none. If the transaction writes anything, repeating it with the same token within
   * `tokenMs` returns the same result without running it again.
   */
  async transact(
    operations: readonly Operation[],
    quorum: Quorum,
    requester: Requester,
    token?: Buffer,
  ): Promise<OperationsResult> {
    if (operations.length === 0) return { failed: [], version: 0, records: [] }
    if (this.#isHolding) await this.#whileHeld(operations)
    const request = new OperationsRequest(operations, true, token)
    this.#admit(request, requester)
    for (const operation of operations) this.#checkStrong(operation, quorum, operation.key)
    return throwIfConditionFailed(operations, await resultFrom((sink) => this.route.run(request, requester, sink)))
  }

  /**
   * Writes a batch that is atomic only per partition, and per key in multi-master buckets. With keys in many
   * partitions, this is much faster than `transact`.
   */
  async writePerPartition(
    operations: readonly Operation[],
    quorum: Quorum,
    requester: Requester,
    mode: PutMode = 'add',
  ): Promise<OperationsResult> {
    if (this.#isHolding) await this.#whileHeld(operations)
    this.#admit(new OperationsRequest(operations), requester)
    const strong: number[] = []
    const byKey = new Map<string, KeyOperations>()
    for (let index = 0; index < operations.length; index++) {
      const operation = operations[index]!
      const { key } = operation
      const bucket = this.multiMasterOf(key)
      if (bucket === undefined) {
        this.#checkStrong(operation, quorum, key)
        strong.push(index)
        continue
      }
      const name = keyName(key)
      const earlier = byKey.get(name)
      if (earlier === undefined) byKey.set(name, { bucket, operations: [operation], indexes: [index] })
      else {
        earlier.operations.push(operation)
        earlier.indexes.push(index)
      }
    }
    let failed: FailedCondition[] = []
    if (byKey.size > 0) {
      // Parse the session token early, so that a malformed one is rejected before the first write.
      void new SessionToken(requester.session)
      failed = await this.multiMaster!.writeEach([...byKey.values()], quorum, mode)
    }
    const done = await this.route.runPerPartition(operations, strong, requester)
    failed = [...failed, ...done.failed].sort((a, b) => a.operation - b.operation)
    return throwIfConditionFailed(operations, { ...done, failed })
  }

  /** Returns the next page of records, under their stored keys. A page may be empty even if more pages follow. */
  list(range: ListedRange, deadline?: Deadline): Promise<EntryPage> {
    return this.route.list(range, deadline)
  }

  /**
   * Calls `visit` for each record in the range, until it returns false. A standalone node ignores `range.partitions`.
   */
  visit(range: ListedRange, visit: (entry: Entry) => boolean, deadline?: Deadline): Promise<void> {
    return this.route.visit(range, visit, deadline)
  }

  /** Counts the selected keys in all buckets. */
  async count(keys: CountedKeys, watcher: RangeWatcher = {}): Promise<number> {
    const lastMove = (): number | undefined => (this.clusterParts ? this.clusterParts.listing.lastMoveOf(keys) : 0)
    const before = lastMove()
    if (before !== undefined) {
      const count = await this.#countByStore(keys, watcher)
      if (lastMove() === before) return count
    }
    // A moving key may be in both stores, or pass from one that is counted later to one that was counted earlier.
    const { slot, partitions, ...range } = keys
    let count = 0
    await this.visit({ ...range, ...(partitions && { partitions }) }, ({ key }) => {
      const found = Number(slot === undefined || slot === slotOfKey(key, 0, key.length))
      count += found
      reportTo(watcher, found)
      return true
    })
    return count
  }

  async #countByStore(keys: CountedKeys, watcher: RangeWatcher): Promise<number> {
    const count = this.clusterParts?.listing.hasStrongKeys(keys) === false ? 0 : await this.route.count(keys, watcher)
    return this.localMember?.buckets === undefined ? count : count + (await this.multiMaster!.count(keys, watcher))
  }

  /** Deletes the keys of database 0 that have this prefix. `quorum` applies to keys in multi-master buckets. */
  async deletePrefix(prefix: Uint8Array, quorum: Quorum, watcher: RangeWatcher): Promise<void> {
    const buckets = this.clusterParts?.listing.bucketsIn({ prefix }) ?? []
    const deletion = withoutValue('delete', Buffer.from(prefix))
    if (buckets.length === 0) this.#checkStrong(deletion, quorum, undefined)
    for (const bucket of buckets) checkedWrites(deletion, bucket, quorum)
    const keys = { database: 0, prefix }
    await this.#clearInPasses(keys, async () => {
      if (this.clusterParts?.listing.hasStrongKeys(keys) !== false) await this.route.deleteKeys(keys, watcher)
      this.garbage.wake()
      await this.multiMaster?.clear({ prefix }, quorum, watcher)
    })
  }

  /**
   * Runs `pass`, which clears one store after the other. During a move, keys can escape it only from the source to the
   * target, so a second pass finds them.
   */
  async #clearInPasses(keys: KeySelection, pass: () => Promise<void>): Promise<void> {
    if (this.clusterParts === undefined) return pass()
    const { listing, localMember } = this.clusterParts
    const stateOf = (): number | string =>
      listing.lastMoveOf(keys) ?? `${localMember.buckets!.move!.source?.multiMaster}`
    for (let state = stateOf(), passes = 1; ; passes++) {
      await pass()
      if (this.#isHolding) await localMember.windowEnded(localMember.timeouts.deadline())
      if (stateOf() !== state) [state, passes] = [stateOf(), 0]
      else if (typeof state === 'number' || passes === 2) return
    }
  }

  /** Deletes all records of one database, or of all databases if `database` is `undefined`. */
  async clear(database: number | undefined, deadline?: Deadline): Promise<void> {
    await this.#clearInPasses({ database }, async () => {
      await this.route.clear(database, deadline)
      this.garbage.wake()
      await this.multiMaster?.clear({ database }, {}, {})
    })
  }

  /** Deletes the ranges in one atomic write. Returns false, without deleting anything, if that is not possible. */
  clearRanges(ranges: readonly KeyRange[]): boolean {
    this.garbage.wake()
    return this.route.clearRanges(ranges)
  }
}

/** Returns the session token unchanged, because clients send that of their latest response, whatever its bucket. */
const keepSession = (requester: Requester): void => requester.setSession(requester.session || emptySession)

const needsMultiMaster = (what: string) =>
  new RequestError(
    'CASKADE_WRONG_BUCKET_KIND',
    `${what} needs a multi-master bucket, but the key is in a strong bucket`,
  )

function throwIfConditionFailed(operations: readonly Operation[], done: OperationsResult): OperationsResult {
  const { failed } = done
  for (const { operation, version } of failed)
    checkConditions(conditionsOf(operations[operation]!), version, `the key of operation ${operation}`, failed)
  return done
}
