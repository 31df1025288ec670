import { Buffer } from 'node:buffer'
import {
  CaskadeError,
  checkDeletedBounds,
  checkKey,
  type KeyRange,
  keptBuffer,
  type StoreHistory,
  type StoreIndexes,
  slotCount,
  slotOfKey,
} from '@caskade/engine'
import { typeError } from '@caskade/engine/internal'
import { checkNodeVersion } from '@caskade/engine/internal/node-version'
import { ClusterClears } from './cluster-clears.js'
import { ClusterMap } from './cluster-map.js'
import { compactNodes, requestDiskUsage, type ServerDiskUsage } from './disk-calls.js'
import { closed, hasCode } from './errors.js'
import { HistoryRequests } from './history.js'
import { indexRequests } from './indexes.js'
import { type CallOptions, type ClientOptions, checkCall, checkClientOptions, parseUrl, withTlsOf } from './options.js'
import { PendingRequests } from './pending-requests.js'
import { boundsOf, type PageOptions, RangeScan } from './range-scan.js'
import {
  type Change,
  checkOperations,
  isData,
  type Operation,
  pushOperation,
  recordOf,
  type StoredRecord,
} from './records.js'
import { type Argument, encodeCommand, type Reply } from './resp.js'
import { Watches } from './watch.js'
import { WriteLanes } from './write-lanes.js'

type Key = Operation['key']
type MaybeRecord = StoredRecord | undefined

/** How often `getMany` reads values that exceed one reply, if they change meanwhile. */
const checkedReadAttempts = 3
/** Maximum number of in-flight reads of a non-atomic `getMany`. */
const batchRecordsMax = 1000
/**
 * Maximum number of operations in a write, and of keys in an atomic read. An operation takes five arguments, and a node
 * accepts about a million.
 */
const operationsMax = 200_000

/**
 * Connects to a server or cluster, and resolves to a client once a seed node has responded.
 *
 * The URL is `caskade://[[user]:password@]host[:port][,host[:port]…]`, and lists the Redis ports of one or more nodes,
 * by default port 7379. `caskades://` uses TLS, by default on port 9379. The `timeoutMs` and `signal` in `call` apply
 * only to connecting.
 * @throws `TypeError` or `RangeError` if the URL or an option is invalid.
 * @throws `CASKADE_UNAVAILABLE` if no seed node responds within `timeoutMs`.
 * @throws `CASKADE_UNAUTHORIZED` if the user or password is wrong or missing.
 * @example
 * ```ts
 * import { connect } from '@caskade/client'
 *
 * const cluster = await connect('caskade://127.0.0.1:7379', { poolSize: 2 })
 * await cluster.write([{ type: 'put', key: 'greeting', value: 'hello' }])
 * await cluster.close()
 * ```
 */
export async function connect(url: string, options: ClientOptions = {}, call: CallOptions = {}): Promise<Client> {
  checkNodeVersion()
  checkClientOptions(options)
  checkCall(call)
  const { seeds, user, password } = parseUrl(url)
  const map = new ClusterMap(seeds, {
    ...withTlsOf(url, options),
    user: options.user ?? user,
    password: options.password ?? password,
  })
  await map.open(call)
  return new Client(map, options)
}

/**
 * The low-level, byte-oriented client for a Caskade server or cluster. Create it with `connect`. The `caskade` package
 * builds JSON values, `update` and transactions on top of it.
 *
 * The client owns the connections to all nodes. It routes each request to its key's leader, pipelines requests, and
 * retries them until `timeoutMs`. A retry never applies a write twice, and a failed `write` has no effect unless the
 * error has the code `CASKADE_UNCERTAIN`. An idle client does not keep the process alive.
 */
export class Client implements AsyncDisposable {
  readonly #map: ClusterMap
  readonly #requests: PendingRequests
  readonly #lanes: WriteLanes | undefined
  readonly #watches: Watches
  readonly #clears = new ClusterClears()
  readonly #history: HistoryRequests
  #closing: Promise<void> | undefined

  /** Not for direct use: call `connect` to create a client. */
  constructor(map: ClusterMap, { retryWrites = true, pendingBytesMax = 256 << 20 }: ClientOptions) {
    this.#map = map
    this.#history = new HistoryRequests(map)
    this.#watches = new Watches(map)
    this.#requests = new PendingRequests(map, pendingBytesMax)
    this.#lanes = retryWrites ? new WriteLanes() : undefined
  }

  /**
   * Reads a record with its value, tag, version and expiry. Resolves to `undefined` if the key does not exist.
   * @throws `TypeError` or `RangeError` if the key or an option is invalid.
   * @throws `CASKADE_UNAVAILABLE` if no node can serve the request within `timeoutMs`.
   * @throws `CASKADE_FORBIDDEN` if the user lacks permission.
   * @throws `CASKADE_OVERLOADED` or `CASKADE_CLOSED` if the client has exceeded `pendingBytesMax` or is closed.
   * @example
   * ```ts
   * const record = await client.get('greeting', { timeoutMs: 5000 })
   * if (record !== undefined) console.log(new TextDecoder().decode(record.value), record.version)
   * ```
   */
  async get(key: Key, call: CallOptions = {}): Promise<MaybeRecord> {
    checkCall(call)
    return (await this.#read([key], call))[0]
  }

  /**
   * Reads several records, in the order of `keys`. A missing key gives `undefined`. A linearizable read is atomic
   * for its keys in strong buckets. In multi-master buckets, each key is read separately.
   * @throws `TypeError` or `RangeError` if a key or an option is invalid.
   * @throws `CASKADE_TOO_LARGE` for more than 200,000 keys, or if the values exceed the node's reply limit (256 MiB)
   * and keep changing.
   * @throws `CASKADE_UNAVAILABLE` if no node can serve the request within `timeoutMs`.
   * @throws `CASKADE_FORBIDDEN` if the user lacks permission.
   * @throws `CASKADE_OVERLOADED` or `CASKADE_CLOSED` if the client has exceeded `pendingBytesMax` or is closed.
   * @example
   * ```ts
   * const [ada, grace] = await client.getMany(['user:1', 'user:2'])
   * console.log(ada?.version, grace?.version)
   * ```
   */
  async getMany(keys: readonly Key[], call: CallOptions = {}): Promise<MaybeRecord[]> {
    if (!Array.isArray(keys)) throw typeError('the keys of getMany', 'an array', keys)
    checkCall(call)
    if (keys.length <= 1 || isReplicaRead(levelOf(call))) return this.#readEach(keys, call)
    if (keys.length > operationsMax)
      throw new CaskadeError('CASKADE_TOO_LARGE', `getMany reads at most ${operationsMax} keys: split the call`)
    try {
      return await this.#read(keys, call)
    } catch (error) {
      if (hasCode(error, 'CASKADE_TOO_LARGE')) return this.#readChecked(keys, call)
      if (!hasCode(error, 'CASKADE_WRONG_BUCKET_KIND')) throw error
      const positions = /the strong keys are at ([\d,]+)$/.exec((error as Error).message)?.[1]
      if (positions === undefined) return this.#readEach(keys, call)
      return this.#readByKind(keys, new Set(positions.split(',').map(Number)), call)
    }
  }

  /** Reads strong keys whose values exceed one reply: separately, and then checks all their versions atomically. */
  async #readChecked(keys: readonly Key[], call: CallOptions): Promise<MaybeRecord[]> {
    for (let attempt = 0; attempt < checkedReadAttempts; attempt++) {
      const records = await this.#readEach(keys, call)
      const checks = keys.map((key, i): Operation => ({ type: 'check', key, ifVersion: records[i]?.version ?? 0 }))
      if ((await this.write(checks, call)) !== undefined) return records
    }
    throw new CaskadeError(
      'CASKADE_TOO_LARGE',
      'the values of getMany exceed one reply, and kept changing while they were read separately: split the call',
    )
  }

  /** Reads the keys at the positions in `strong` together, and the others separately. */
  async #readByKind(keys: readonly Key[], strong: ReadonlySet<number>, call: CallOptions): Promise<MaybeRecord[]> {
    const [together, separately] = await Promise.all([
      this.getMany(
        keys.filter((_, i) => strong.has(i)),
        call,
      ),
      this.#readEach(
        keys.filter((_, i) => !strong.has(i)),
        call,
      ),
    ])
    const parts = [separately.values(), together.values()]
    return keys.map((_, i) => parts[Number(strong.has(i))]!.next().value)
  }

  async #readEach(keys: readonly Key[], call: CallOptions): Promise<MaybeRecord[]> {
    const records: MaybeRecord[] = []
    for (let at = 0; at < keys.length; at += batchRecordsMax)
      records.push(...(await Promise.all(keys.slice(at, at + batchRecordsMax).map((key) => this.get(key, call)))))
    return records
  }

  /** Whether the key exists, for the `caskade` package. At the default consistency, a multi-master bucket fetches no value. */
  async rawHas(key: Key, call: CallOptions = {}): Promise<boolean> {
    checkCall(call)
    const level = levelOf(call)
    return (await this.#read([key], call, level === '' && this.#map.hello.readsHeads ? 'head' : level))[0] !== undefined
  }

  #read(keys: readonly Key[], call: CallOptions, level: string | number = levelOf(call)): Promise<MaybeRecord[]> {
    const stored = keys.map(bytesOf)
    const slots = stored.map(slotOf)
    const slot = highestSlot(slots)
    const command = encodeCommand(['CASKADE.READ', ...keys, level, call.session?.since(slot) ?? ''])
    const route = isReplicaRead(level) ? 'owner' : this.#routeOf(slots)
    const decode = (reply: Reply) =>
      (unwrapSessionReply(reply, slots, call) as Reply[]).map((each, i) => recordOf(stored[i]!, each))
    return this.#requests.run({ command, slot, route, kind: 'read', decode, onEnd: undefined }, call)
  }

  /**
   * Applies the operations atomically: all or none take effect. Resolves to `undefined` if a condition fails, and
   * otherwise to a number. For a single operation, that number is the write's version, or 0 if there was nothing to
   * delete.
   * @throws `TypeError` or `RangeError` if a key or an option is invalid, or a field of an operation has the wrong
   * type.
   * @throws `CASKADE_BAD_REQUEST` if the node rejects a field of an operation, such as a negative `ttlMs`.
   * @throws `CASKADE_TOO_LARGE` if a value or the entire write exceeds the server's size limit, or there are more than
   * 200,000 operations.
   * @throws `CASKADE_WRONG_BUCKET_KIND` if the write uses a multi-master bucket, and has several operations or a
   * `check`.
   * @throws `CASKADE_DISK_FULL` or `CASKADE_READ_ONLY` if the node cannot store the write.
   * @throws `CASKADE_UNAVAILABLE` if no node can serve the request within `timeoutMs`.
   * @throws `CASKADE_FORBIDDEN` if the user lacks permission.
   * @throws `CASKADE_OVERLOADED` or `CASKADE_CLOSED` if the client has exceeded `pendingBytesMax` or is closed.
   * @throws `CASKADE_UNCERTAIN` if the write may have been applied, or may be applied later, as after a timeout.
   * @example
   * ```ts
   * const version = await client.write([
   *   { type: 'put', key: 'lock:report', value: 'worker-1', ttlMs: 60_000, ifVersion: 0 },
   * ])
   * console.log(version === undefined ? 'already locked' : 'acquired')
   * ```
   */
  async write(operations: readonly Operation[], call: CallOptions = {}): Promise<number | undefined> {
    checkOperations(operations)
    checkCall(call)
    if (operations.length === 0) return 0
    try {
      return await this.#write(operations, call, this.#lanes)
    } catch (error) {
      // A node with a full disk still accepts deletions, but cannot store an idempotency token. Retry without one.
      if (!hasCode(error, 'CASKADE_DISK_FULL') || operations.some(({ type }) => type === 'put')) throw error
      return this.#write(operations, call, undefined)
    }
  }

  /**
   * Writes the result of a read-modify-write, for the `update` of the `caskade` package. In a multi-master bucket, it
   * is conditional on the version of `put.replaces` too, unless the call's or the bucket's quorums need no majority, or
   * the caller `merges` the bucket's siblings.
   */
  async rawUpdate(put: Operation, merges: boolean, call: CallOptions = {}): Promise<number | undefined> {
    if (put.replaces === null || put.replaces?.context !== undefined) {
      const level = `${levelOf(call)} IFVERSION ${put.replaces?.version ?? 0}${merges ? ' MERGES' : ''}`
      return this.#write([put], call, this.#lanes, level)
    }
    return this.write([put], call)
  }

  #write(
    operations: readonly Operation[],
    call: CallOptions,
    lanes: WriteLanes | undefined,
    level: string | number = levelOf(call),
  ): Promise<number | undefined> {
    const { valueBytesMax, commandBytesMax } = this.#map.hello
    if (operations.length > operationsMax)
      throw new CaskadeError('CASKADE_TOO_LARGE', `a write must have at most ${operationsMax} operations: split it`)
    const slots = operations.map(({ key }) => slotOf(bytesOf(key)))
    const slot = highestSlot(slots)
    const args: Argument[] = ['CASKADE.WRITE']
    for (const operation of operations) {
      checkLength('a value', operation.value ?? '', valueBytesMax)
      pushOperation(args, operation)
    }
    const writes = operations.some(({ type }) => type !== 'check')
    const token = writes ? lanes?.acquire(slot) : undefined
    args.push(level, call.session ? 0 : '', token?.lane ?? '', token?.serial ?? '', 0)
    const command = encodeCommand(args)
    checkLength('a write', command, commandBytesMax)
    const kind = token ? 'write with token' : writes ? 'write' : 'read'
    const decode = (reply: Reply) => {
      const version = unwrapSessionReply(reply, slots, call) as number
      return version < 0 ? undefined : version
    }
    return this.#requests.run({ command, slot, route: this.#routeOf(slots), kind, decode, onEnd: token?.release }, call)
  }

  /**
   * Chooses which of the leader's connections to use. A command that spans partitions runs as a slower transaction, so
   * it gets a secondary connection, where it delays no short commands.
   */
  #routeOf(slots: readonly number[]): 'leader' | 'spare' {
    const map = this.#map
    return slots.length === 1 || slots.every((slot) => map.partitionOf(slot) === map.partitionOf(slots[0]!))
      ? 'leader'
      : 'spare'
  }

  /**
   * Scans a key range, and yields its records in pages of up to 1,000 records or about 1 MiB. The bounds are bytes. The
   * scan is not a snapshot: it can see writes that are made between two pages. `timeoutMs` applies to each page.
   * @throws `TypeError` or `RangeError` if a bound or an option is invalid.
   * @throws `CASKADE_UNAVAILABLE` if no node can serve the request within `timeoutMs`.
   * @throws `CASKADE_FORBIDDEN` if the user lacks permission.
   * @throws `CASKADE_OVERLOADED` or `CASKADE_CLOSED` if the client has exceeded `pendingBytesMax` or is closed.
   * @example
   * ```ts
   * const prefix = new TextEncoder().encode('user:')
   * for await (const records of client.pages({ prefix, keysOnly: true })) {
   *   for (const { key } of records) console.log(new TextDecoder().decode(key))
   * }
   * ```
   */
  async *pages(options: PageOptions = {}, call: CallOptions = {}): AsyncGenerator<StoredRecord[], undefined> {
    checkCall(call)
    const send = (args: readonly Argument[], slot?: number) => this.#request(args, 'read', call, slot)
    yield* new RangeScan(this.#map, send, options, call.session).pages()
  }

  /**
   * Deletes all records in a range, whose bounds are bytes. Without an argument, or with `{}`, it deletes all records.
   * In a cluster this is not atomic, and may fail partway.
   * @throws `TypeError` if the range or one of its bounds is passed as `undefined`, which would delete more than
   * intended.
   * @throws `CASKADE_UNAVAILABLE` if no node can serve the request within `timeoutMs`.
   * @throws `CASKADE_FORBIDDEN` if the user lacks permission.
   * @throws `CASKADE_OVERLOADED` or `CASKADE_CLOSED` if the client has exceeded `pendingBytesMax` or is closed.
   * @throws `CASKADE_UNCERTAIN` if records may have been deleted, or may still be, as after a timeout.
   * @example
   * ```ts
   * const prefix = new TextEncoder().encode('session:')
   * await client.clear({ prefix })
   * ```
   */
  async clear(...given: [range?: KeyRange, call?: CallOptions]): Promise<void> {
    const range = given.length === 0 ? {} : given[0]!
    const [, call = {}] = given
    checkDeletedBounds(range)
    checkCall(call)
    const bounds = boundsOf(range)
    if (bounds === undefined) return
    const isStandalone = this.#map.hello.epoch === 0
    const slot = anySlot()
    const poll = (handle: string) => this.#request(['CASKADE.CLEAR', ...bounds, handle], 'read', call, slot)
    // A session must record the version of each deletion, so it deletes key by key instead of using the cluster's
    // server-side range deletion.
    let reply = isStandalone || call.session !== undefined ? undefined : await this.#clears.run(poll)
    // In a cluster, CASKADE.CLEAR without a job handle argument deletes nothing. It only checks the permission to
    // delete all keys, and logs who does so.
    if (isStandalone || bounds[1] === '')
      reply ??= await this.#request(['CASKADE.CLEAR', ...bounds], isStandalone ? 'write' : 'read', call)
    if (reply === 1) return
    for await (const records of this.pages({ ...range, keysOnly: true, unordered: true }, call))
      await Promise.all(records.map(({ key }) => this.write([{ type: 'delete', key }], call)))
  }

  /**
   * Sends a raw command, for `@caskade/backup`. `args` is a list of arguments, or a command already encoded as RESP.
   * The command goes to the leader of `slot` if that is given and reachable, and otherwise to any node. It is resent
   * after a failure, so it must be idempotent.
   */
  rawCommand(
    args: readonly (string | number | Uint8Array)[] | Uint8Array,
    call: CallOptions = {},
    slot?: number,
  ): Promise<unknown> {
    checkCall(call)
    return this.#request(args, 'read', call, slot)
  }

  /**
   * Returns the member number of each partition's last known leader, for `@caskade/backup`. Empty for a standalone
   * node.
   */
  rawLeaders(): number[] {
    return this.#map.hello.owners?.map(([leader]) => leader!) ?? []
  }

  /** Connects a second client, each of whose connections begins with `greeting`, for `@caskade/backup`. */
  async rawConnect(greeting: readonly string[], call: CallOptions = {}): Promise<Client> {
    const map = this.#map.withGreeting(greeting)
    await map.open(call)
    return new Client(map, {})
  }

  /** Tells `@caskade/backup` that history reads honour `multiMaster`. Without it, release 0.6.0 skips those changes. */
  rawReadsMultiMaster(): boolean {
    return true
  }

  #request(
    args: readonly Argument[] | Uint8Array,
    kind: 'read' | 'write',
    call: CallOptions,
    slot = anySlot(),
  ): Promise<Reply> {
    const command =
      args instanceof Uint8Array ? Buffer.from(args.buffer, args.byteOffset, args.length) : encodeCommand(args)
    const route = kind === 'read' ? 'spare' : 'leader'
    return this.#requests.run({ command, slot, route, kind, decode: (reply) => reply }, call)
  }

  /**
   * Streams all future changes to keys that start with `prefix`, until the client is closed. In a cluster, changes are
   * ordered only per key. Later reads and writes of this client wait until all leaders are collecting changes, for up
   * to half of `timeoutMs`.
   *
   * @throws `CASKADE_WRONG_BUCKET_KIND` from the iteration if keys with the prefix can be multi-master, unless
   * `multiMaster` is false and strong keys can have the prefix.
   * @throws `CASKADE_TOO_OLD` from the iteration if changes may be missing: a leader has changed, a connection was
   * lost, or the reader is 16 MiB behind. Watch again, then reread the records.
   * @throws `CASKADE_UNAVAILABLE` from the iteration if a leader cannot be reached at the start.
   * @throws `CASKADE_CLOSED` if the client is already closed.
   * @example
   * ```ts
   * const changes = client.watch('user:')
   * await client.write([{ type: 'put', key: 'user:1', value: 'Ada' }])
   * for await (const change of changes) {
   *   console.log(change.type, change.version)
   *   break
   * }
   * ```
   */
  watch(
    prefix: Key = '',
    call: CallOptions = {},
    { multiMaster }: { multiMaster?: false | undefined } = {},
  ): AsyncIterable<Change> {
    if (!isData(prefix)) throw typeError('prefix', 'a string or a Uint8Array', prefix)
    checkCall(call)
    if (this.#closing !== undefined) throw closed()
    const watch = this.#watches.add(keptBuffer(Buffer.from(prefix)), multiMaster !== false, call)
    this.#requests.holdUntil(watch.ready)
    return watch
  }

  /**
   * Returns the calls that configure and read the history: the totally ordered log of recent writes.
   * The options in `call` apply to each of these calls.
   * @example
   * ```ts
   * await client.history().set({ keepMs: 3_600_000 })
   * console.log(await client.history().status())
   * ```
   */
  history(call: CallOptions = {}): StoreHistory {
    checkCall(call)
    return this.#history.with(call)
  }

  /**
   * Returns the calls that create, drop, list, query and check secondary indexes on JSON records. The options in `call`
   * apply to each of these calls. Queries are served by the partition leaders.
   * @example
   * ```ts
   * const indexes = client.indexes()
   * await indexes.create('by-day', { prefix: 'order:', paths: ['day'] }) // builds in the background
   * console.log(await indexes.list())
   * ```
   */
  indexes(call: CallOptions = {}): StoreIndexes {
    checkCall(call)
    return indexRequests((args) => this.#request(args, 'read', call))
  }

  /**
   * Measures the data directory of every node, as `du` does, and estimates how much of it is live data.
   * @throws `CASKADE_UNAVAILABLE` if a node does not respond within `timeoutMs`.
   * @throws `CASKADE_FORBIDDEN` if the user lacks permission.
   * @example
   * ```ts
   * const { diskBytes, liveBytes, nodes } = await client.diskUsage()
   * console.log(diskBytes, liveBytes, nodes.length)
   * ```
   */
  async diskUsage(call: CallOptions = {}): Promise<ServerDiskUsage> {
    checkCall(call)
    return requestDiskUsage((args) => this.#request(args, 'read', call))
  }

  /**
   * Rewrites the files of every node without overwritten, deleted and expired records, one node at a time. `timeoutMs`
   * applies to each request for the progress, not to the compaction. If a node fails, the others are still compacted,
   * and the error names the node.
   * @throws `CASKADE_UNAVAILABLE` if a node does not respond within `timeoutMs`, or restarts during its compaction.
   * @throws `CASKADE_DISK_FULL`, `CASKADE_READ_ONLY` or `CASKADE_CORRUPTION` if a node cannot rewrite its files.
   * @throws `CASKADE_FORBIDDEN` if the user lacks permission.
   * @example
   * ```ts
   * await client.compact({ signal: AbortSignal.timeout(3_600_000) })
   * console.log(await client.diskUsage())
   * ```
   */
  async compact(call: CallOptions = {}): Promise<void> {
    checkCall(call)
    const slot = anySlot()
    await compactNodes((args) => this.#request(args, 'read', call, slot))
  }

  /**
   * Ends all change streams, waits for in-flight requests, and closes the connections. Later requests fail with
   * `CASKADE_CLOSED`. Closing again does nothing.
   * @example
   * ```ts
   * await client.write([{ type: 'delete', key: 'greeting' }])
   * await client.close()
   * ```
   */
  close(): Promise<void> {
    this.#watches.close()
    this.#history.close()
    this.#closing ??= this.#requests.close().then(() => this.#map.close())
    return this.#closing
  }

  /** Closes the client at the end of an `await using` scope. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function bytesOf(key: Key): Uint8Array {
  if (!isData(key)) throw typeError('key', 'a string or a Uint8Array', key)
  const bytes = Buffer.from(key)
  checkKey(bytes)
  return bytes
}

const anySlot = (): number => Math.floor(Math.random() * slotCount)
const slotOf = (key: Uint8Array) => slotOfKey(key, 0, key.length)
/** Returns the slot by which a multi-key command is routed: a transaction runs in the highest of its partitions. */
const highestSlot = (slots: readonly number[]) => slots.reduce((a, b) => Math.max(a, b))
const levelOf = ({ consistency, session }: CallOptions) => consistency ?? (session ? 'session' : '')
const isReplicaRead = (level: string | number) => level === 'session' || level === 'eventual' || level === 'one'

/**
 * In a cluster, the reply to a session request is a pair of version and reply. Records the version, and returns the
 * reply.
 */
function unwrapSessionReply(reply: Reply, slots: readonly number[], { session }: CallOptions): Reply {
  if (session === undefined || !Array.isArray(reply) || typeof reply[0] !== 'number') return reply
  for (const slot of slots) session.saw(slot, reply[0])
  return reply[1]!
}

/**
 * Rejects oversized data before sending it. The node would respond by closing the connection, which other requests
 * share.
 */
function checkLength(what: string, data: string | Uint8Array, bytesMax: number): void {
  if (3 * data.length > bytesMax && Buffer.byteLength(data) > bytesMax)
    throw new CaskadeError(
      'CASKADE_TOO_LARGE',
      `${what} must have at most ${bytesMax} bytes on this server, got ${Buffer.byteLength(data)}`,
    )
}
