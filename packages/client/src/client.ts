import { Buffer } from 'node:buffer'
import {
  CaskadeError,
  checkDeletedBounds,
  checkKey,
  checkScan,
  type KeyRange,
  keysWithin,
  kindOf,
  type ScanOptions,
  type StoreHistory,
  type StoreIndexes,
  scanRange,
  slotCount,
  slotOfKey,
} from '@caskade/engine'
import { ClusterClears } from './cluster-clears.js'
import { ClusterMap } from './cluster-map.js'
import { closed, hasCode } from './errors.js'
import { HistoryRequests } from './history.js'
import { indexRequests } from './indexes.js'
import { type CallOptions, type ClientOptions, checkCall, checkClientOptions, parseUrl, withTlsOf } from './options.js'
import { PendingRequests } from './pending-requests.js'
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
import { Watch } from './watch.js'
import { WriteLanes } from './write-lanes.js'

type Key = Operation['key']
type MaybeRecord = StoredRecord | undefined

/** So many keys are read at one moment. */
const atomicReadKeysMax = 100
/** Records in a page of a scan, and reads of a `getMany` that are under way. */
const batchRecordsMax = 1000
/** A node takes a million arguments. */
const operationsMax = 200_000

/** Resolves when one of the nodes in `caskade://[[user]:password@]host[:port][,host[:port]…]` has answered. `caskades://` uses TLS. */
export async function connect(url: string, options: ClientOptions = {}, call: CallOptions = {}): Promise<Client> {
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

/** The records of a server or cluster, as bytes. */
export class Client implements AsyncDisposable {
  readonly #map: ClusterMap
  readonly #requests: PendingRequests
  readonly #lanes: WriteLanes | undefined
  readonly #watches = new Set<Watch>()
  readonly #clears = new ClusterClears()
  readonly #history: HistoryRequests
  #closing: Promise<void> | undefined

  /** Use `connect`. */
  constructor(map: ClusterMap, { retryWrites = true, pendingBytesMax = 256 << 20 }: ClientOptions) {
    this.#map = map
    this.#history = new HistoryRequests(map)
    this.#requests = new PendingRequests(map, pendingBytesMax)
    this.#lanes = retryWrites ? new WriteLanes() : undefined
  }

  async get(key: Key, call: CallOptions = {}): Promise<MaybeRecord> {
    checkCall(call)
    return (await this.#read([key], call))[0]
  }

  /** A strong read of up to 100 keys sees them at one moment, if their records fit into one reply. */
  async getMany(keys: readonly Key[], call: CallOptions = {}): Promise<MaybeRecord[]> {
    if (!Array.isArray(keys)) throw new TypeError(`the keys of getMany are an array, not ${kindOf(keys)}`)
    checkCall(call)
    if (keys.length > 1 && keys.length <= atomicReadKeysMax && !isReplicaRead(levelOf(call))) {
      try {
        return await this.#read(keys, call)
      } catch (error) {
        if (!hasCode(error, 'CASKADE_TOO_LARGE') && !hasCode(error, 'CASKADE_WRONG_BUCKET_KIND')) throw error
      }
    }
    const records: MaybeRecord[] = []
    for (let at = 0; at < keys.length; at += batchRecordsMax)
      records.push(...(await Promise.all(keys.slice(at, at + batchRecordsMax).map((key) => this.get(key, call)))))
    return records
  }

  #read(keys: readonly Key[], call: CallOptions): Promise<MaybeRecord[]> {
    const stored = keys.map(bytesOf)
    const slots = stored.map(slotOf)
    const slot = highestSlot(slots)
    const level = levelOf(call)
    const command = encodeCommand(['CASKADE.READ', ...keys, level, call.session?.since(slot) ?? ''])
    const route = isReplicaRead(level) ? 'owner' : this.#routeOf(slots)
    const decode = (reply: Reply) =>
      (unwrapSessionReply(reply, slots, call) as Reply[]).map((each, i) => recordOf(stored[i]!, each))
    return this.#requests.run({ command, slot, route, kind: 'read', decode, onEnd: undefined }, call)
  }

  /**
   * Does all operations or none. Resolves to `undefined` if a condition does not hold. For one operation it otherwise resolves
   * to the version of the write, or to 0 if there was nothing to delete.
   */
  async write(operations: readonly Operation[], call: CallOptions = {}): Promise<number | undefined> {
    checkOperations(operations)
    checkCall(call)
    if (operations.length === 0) return 0
    try {
      return await this.#write(operations, call, this.#lanes)
    } catch (error) {
      // A full disk still takes deletions, but not the record of a token.
      if (!hasCode(error, 'CASKADE_DISK_FULL') || operations.some(({ type }) => type === 'put')) throw error
      return this.#write(operations, call, undefined)
    }
  }

  #write(
    operations: readonly Operation[],
    call: CallOptions,
    lanes: WriteLanes | undefined,
  ): Promise<number | undefined> {
    const { valueBytesMax, commandBytesMax } = this.#map.hello
    if (operations.length > operationsMax)
      throw new CaskadeError('CASKADE_TOO_LARGE', `a write has at most ${operationsMax} operations: split it`)
    const slots = operations.map(({ key }) => slotOf(bytesOf(key)))
    const slot = highestSlot(slots)
    const args: Argument[] = ['CASKADE.WRITE']
    for (const operation of operations) {
      checkLength('a value', operation.value ?? '', valueBytesMax)
      pushOperation(args, operation)
    }
    const writes = operations.some(({ type }) => type !== 'check')
    const token = writes ? lanes?.acquire(slot) : undefined
    args.push(levelOf(call), call.session ? 0 : '', token?.lane ?? '', token?.serial ?? '', 0)
    const command = encodeCommand(args)
    checkLength('a write', command, commandBytesMax)
    const kind = token ? 'write with token' : writes ? 'write' : 'read'
    const decode = (reply: Reply) => {
      const version = unwrapSessionReply(reply, slots, call) as number
      return version < 0 ? undefined : version
    }
    return this.#requests.run({ command, slot, route: this.#routeOf(slots), kind, decode, onEnd: token?.release }, call)
  }

  /** A command over several partitions is a transaction, which takes longer. */
  #routeOf(slots: readonly number[]): 'leader' | 'spare' {
    const map = this.#map
    return slots.length === 1 || slots.every((slot) => map.partitionOf(slot) === map.partitionOf(slots[0]!))
      ? 'leader'
      : 'spare'
  }

  /** The records of a range, page by page. Writes between two pages are visible. */
  async *pages(
    options: Omit<ScanOptions, 'after' | 'onDamage'> = {},
    call: CallOptions = {},
  ): AsyncGenerator<StoredRecord[], undefined> {
    checkCall(call)
    const bounds = boundsOf(options)
    const form = [options.reverse ? 'reverse' : 'forward', options.keysOnly ? 'keys' : 'values']
    let left = Math.ceil(options.limit ?? Number.POSITIVE_INFINITY)
    for (let after: Argument = ''; bounds !== undefined && left > 0; ) {
      const reply = await this.#request(
        ['CASKADE.SCAN', ...bounds, after, Math.min(left, batchRecordsMax), ...form],
        'read',
        call,
      )
      const [last, ...entries] = reply as [Buffer, ...[Buffer, Reply][]]
      const records = entries.slice(0, left).map(([key, record]) => recordOf(key, record)!)
      for (const { key, version, context } of records)
        if (context === undefined) call.session?.saw(slotOf(key), version)
      yield records
      left = last.length === 0 ? 0 : left - records.length
      after = last
    }
  }

  /**
   * Without a range, or with `{}`, it deletes all records; `undefined` as range or bound is a `TypeError`. In a cluster it is
   * not atomic: some records may be deleted although it fails.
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
    // A session needs the version of each deletion.
    let reply = isStandalone || call.session !== undefined ? undefined : await this.#clears.run(poll)
    // Without a handle a cluster deletes nothing. It checks the right to delete all keys, and logs who does.
    if (isStandalone || bounds[1] === '')
      reply ??= await this.#request(['CASKADE.CLEAR', ...bounds], isStandalone ? 'write' : 'read', call)
    if (reply === 1) return
    for await (const records of this.pages({ ...range, keysOnly: true }, call))
      await Promise.all(records.map(({ key }) => this.write([{ type: 'delete', key }], call)))
  }

  /**
   * For `@caskade/backup`: a command at any node, or at the leader of `slot` if that is reachable. It may be encoded as RESP
   * already. After a failure it is sent again, so that must do no harm.
   */
  rawCommand(
    args: readonly (string | number | Uint8Array)[] | Uint8Array,
    call: CallOptions = {},
    slot?: number,
  ): Promise<unknown> {
    checkCall(call)
    return this.#request(args, 'read', call, slot)
  }

  /** For `@caskade/backup`: by partition, the number of its leader as last heard. Empty for a node alone. */
  rawLeaders(): number[] {
    return this.#map.hello.owners?.map(([leader]) => leader!) ?? []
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
   * The changes of keys with a prefix. Later calls of this client wait until the nodes collect them. It throws
   * `CASKADE_TOO_OLD` instead of leaving one out: when a leader changes, a connection ends, or the reader is 16 MiB behind.
   */
  watch(prefix: Key = '', call: CallOptions = {}): AsyncIterable<Change> {
    if (!isData(prefix)) throw new TypeError(`a prefix is a string or a Uint8Array, not ${kindOf(prefix)}`)
    checkCall(call)
    if (this.#closing !== undefined) throw closed()
    const watch: Watch = new Watch(this.#map, Buffer.from(prefix), call, () => this.#watches.delete(watch))
    this.#watches.add(watch)
    this.#requests.holdUntil(watch.ready)
    return watch
  }

  /** Every write to the strong buckets, in one order: its settings, and its pages. */
  history(call: CallOptions = {}): StoreHistory {
    checkCall(call)
    return this.#history.with(call)
  }

  /** Indexes on the values of JSON records. Their queries go to the leaders. */
  indexes(call: CallOptions = {}): StoreIndexes {
    checkCall(call)
    return indexRequests((args) => this.#request(args, 'read', call))
  }

  /** Waits for the requests that are under way. */
  close(): Promise<void> {
    for (const watch of this.#watches) watch.end()
    this.#history.close()
    this.#closing ??= this.#requests.close().then(() => this.#map.close())
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function bytesOf(key: Key): Uint8Array {
  if (!isData(key)) throw new TypeError(`a key is a string or a Uint8Array, not ${kindOf(key)}`)
  const bytes = Buffer.from(key)
  checkKey(bytes)
  return bytes
}

const anySlot = (): number => Math.floor(Math.random() * slotCount)
const slotOf = (key: Uint8Array) => slotOfKey(key, 0, key.length)
/** A transaction runs in the highest of its partitions. */
const highestSlot = (slots: readonly number[]) => slots.reduce((a, b) => Math.max(a, b))
const levelOf = ({ consistency, session }: CallOptions) => consistency ?? (session ? 'session' : '')
const isReplicaRead = (level: string | number) => level === 'session' || level === 'eventual' || level === 'one'

/** In a cluster, a reply to a session comes with a version. Returns the reply without it. */
function unwrapSessionReply(reply: Reply, slots: readonly number[], { session }: CallOptions): Reply {
  if (session === undefined || !Array.isArray(reply) || typeof reply[0] !== 'number') return reply
  for (const slot of slots) session.saw(slot, reply[0])
  return reply[1]!
}

/** `undefined`: no key is in the range. */
function boundsOf(range: KeyRange): Argument[] | undefined {
  checkScan(range)
  const interval = keysWithin(scanRange(range))
  return interval && [interval.lower, interval.upper ?? '']
}

/** The node would close the connection, which other requests share. */
function checkLength(what: string, data: string | Uint8Array, bytesMax: number): void {
  if (3 * data.length > bytesMax && Buffer.byteLength(data) > bytesMax)
    throw new CaskadeError(
      'CASKADE_TOO_LARGE',
      `at this server ${what} has at most ${bytesMax} bytes, not ${Buffer.byteLength(data)}`,
    )
}
