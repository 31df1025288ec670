import { setTimeout as sleep } from 'node:timers/promises'
import { isUint8Array } from 'node:util/types'
import {
  type CallOptions,
  type CaskadeError,
  type Client,
  type Change as ClientChange,
  checkCallOptions,
  connect,
  type Operation,
  type ServerDiskUsage,
  Session,
  type StoredRecord,
} from '@caskade/client'
import { clientOptionNames, defaultTimeoutMs, refuseUnknown } from '@caskade/client/internal'
import {
  checkOptionsObject,
  expiryAfter,
  type ListedRecord,
  type StoreHistory,
  type StoreIndexes,
} from '@caskade/engine'
import { typeError } from '@caskade/engine/internal'
import {
  checkBatch,
  checkExpire,
  checkFunction,
  checkGetMany,
  checkOptions,
  checkRemoteWrite,
  checkWatch,
  clearedRange,
} from './call-options.js'
import { changeHistory, changeStream } from './change-stream.js'
import { Conflicts } from './conflicts.js'
import type {
  AsBytes,
  BatchOperation,
  Change,
  CompactOptions,
  Condition,
  ContextOption,
  Entry,
  HistoryOptions,
  HistoryState,
  IndexOptions,
  IndexState,
  Key,
  KeyRange,
  PutOptions,
  QueryOptions,
  QueryResults,
  Results,
  ScanOptions,
  StreamChange,
  StreamOptions,
  Transaction,
  UpdateOptions,
  WatchOptions,
} from './database.js'
import { createIndex, IndexResults } from './index-calls.js'
import { KeyTurns } from './key-turns.js'
import {
  checkText,
  type Encodings,
  encodeKey,
  encodeRange,
  encodeValue,
  RecordDecoder,
  refuseCollection,
  refuseSpread,
} from './record-codec.js'
import type { RemoteDatabase, RemoteOptions, RemoteSession, RequestOptions } from './remote-database.js'
import { runTransaction, type TransactionKey } from './transaction.js'

const conflictPauseMaxMs = 100
const noBytes = new Uint8Array()
/** The result of an attempt that must be repeated. */
const conflict = Symbol('conflict')

/** Randomized exponential backoff after a write conflict, so that the same writers do not collide again. */
const backOff = (conflicts: number): Promise<void> =>
  sleep(Math.random() * Math.min(2 ** conflicts, conflictPauseMaxMs))

function pauseAfter(conflicts: Conflicts): Promise<void> {
  conflicts.add()
  return backOff(conflicts.count - 1)
}

const remoteOptionNames = [
  ...clientOptionNames,
  'encoding',
  'keyEncoding',
  'timeoutMs',
  'signal',
  'consistency',
  'merge',
]

export async function openRemote<V>(url: string, options: RemoteOptions<V>): Promise<RemoteDatabase<V, never>> {
  refuseUnknown('open() of a server', options, remoteOptionNames)
  const { encoding, keyEncoding, timeoutMs, signal, consistency, merge, ...clientOptions } = options
  const call = checkedOptions({ timeoutMs, signal, consistency, merge })
  return new ClientDatabase(
    await connect(url, clientOptions, call),
    new RecordDecoder({ encoding, keyEncoding }),
    new KeyTurns(),
    call,
  )
}

function checkedOptions<V>(options: RequestOptions<V>): RequestOptions<V> {
  checkOptionsObject('with', options)
  const { merge, ...call } = options
  checkCallOptions(call)
  if (merge !== undefined && typeof merge !== 'function') throw typeError('merge', 'a function', merge)
  return merge === undefined ? call : { ...call, merge }
}

/**
 * Implements `RemoteDatabase` on a `Client`, for `open` with a server URL.
 *
 * It encodes keys and values, and builds `update`, `expire` and `transaction` from reads and conditional writes, which
 * it retries after a conflict. Its options never change: `with` and `session` return new instances that share the
 * client and the turns of its keys, so closing one instance closes all.
 */
class ClientDatabase<V, K extends Key> implements RemoteSession<V, K> {
  readonly #client: Client
  readonly #decoder: RecordDecoder<K>
  readonly #turns: KeyTurns
  readonly #call: CallOptions & RequestOptions<V>

  constructor(client: Client, decoder: RecordDecoder<K>, turns: KeyTurns, call: CallOptions & RequestOptions<V>) {
    this.#turns = turns
    this.#client = client
    this.#decoder = decoder
    this.#call = call
  }

  with(options: RequestOptions<V>): this {
    return new ClientDatabase(this.#client, this.#decoder, this.#turns, {
      ...this.#call,
      ...checkedOptions(options),
    }) as this
  }

  session(token?: string): RemoteSession<V, K> {
    return new ClientDatabase(this.#client, this.#decoder, this.#turns, {
      ...this.#call,
      consistency: undefined,
      session: new Session(token),
    })
  }

  get token(): string {
    return this.#call.session?.token as string
  }

  // Point reads, which fetch records from the server and decode them.

  async get<T>(key: Key, options?: AsBytes): Promise<T> {
    checkOptions('get', options)
    return this.#value(await this.#client.get(checkedKey(key), this.#call), options) as T
  }

  async getMany<T>(keys: readonly Key[], options?: AsBytes): Promise<T[]> {
    checkGetMany(keys, options)
    const records = await this.#client.getMany(keys.map(checkedKey), this.#call)
    return records.map((record) => this.#value(record, options) as T)
  }

  async getEntry<T>(key: Key, options?: AsBytes): Promise<T> {
    checkOptions('getEntry', options)
    const record = await this.#client.get(checkedKey(key), this.#call)
    return (record && this.#entry(record, options)) as T
  }

  async has(key: Key): Promise<boolean> {
    return this.#client.rawHas(checkedKey(key), this.#call)
  }

  #value(record: StoredRecord | undefined, options?: Encodings): unknown {
    return record && this.#decoder.recordValue(this.#merged(record), options)
  }

  #entry(record: StoredRecord, options?: Encodings): Entry<unknown, K> {
    return this.#decoder.entry(this.#merged(record), options)
  }

  /** Returns the record with its siblings merged into one value, encoded as if that value had been written. */
  #merged(record: StoredRecord): StoredRecord {
    const { merge } = this.#call
    if (record.siblings === undefined || merge === undefined) return record
    const values = record.siblings.map((sibling) => this.#decoder.recordValue(sibling) as V)
    const { data, tag } = encodeValue(merge(values, this.#decoder.key(record.key)))
    return { ...record, value: Buffer.from(data), tag }
  }

  // Writes, including read-modify-write calls that retry after a conflict.

  async put(key: Key, value: V, options?: PutOptions & Condition & ContextOption): Promise<number> {
    checkRemoteWrite('put', options)
    // The result is `undefined` only if a condition fails, and the overload with conditions declares that.
    return (await this.#client.write([withContext(putOf(key, value, options), options)], this.#call)) as number
  }

  async del(key: Key, options?: Pick<Condition, 'ifVersion'> & ContextOption): Promise<boolean> {
    checkRemoteWrite('del', options)
    return Boolean(await this.#client.write([withContext(deleteOf(key, options), options)], this.#call))
  }

  /** Reads the record, and rewrites it with the new expiry if it is unchanged. */
  async expire(key: Key, ttl: number | null, options?: Pick<Condition, 'ifVersion'>): Promise<number | undefined> {
    checkExpire(ttl, options)
    const ttlMs = ttlOf(ttl ?? undefined)
    return this.#inTurn('expire', key, async () => {
      const record = await this.#client.get(key, this.#latestCall)
      if (record === undefined || (options?.ifVersion ?? record.version) !== record.version) return undefined
      refuseCollection('expire', record)
      if (record.siblings !== undefined)
        throw new TypeError(
          'the record has siblings, and expire() would keep only one of them: merge them with update() first',
        )
      const put: Operation = {
        type: 'put',
        key: record.key,
        value: record.value,
        tag: record.tag,
        ttlMs,
        ifVersion: record.version,
      }
      return (await this.#client.write([put], this.#call)) ?? conflict
    })
  }

  async batch(operations: readonly BatchOperation<V>[], none?: never): Promise<boolean> {
    checkBatch(operations, none)
    const encoded = operations.map((each) =>
      each.type === 'put' ? putOf(each.key, each.value, each) : deleteOf(each.key, each),
    )
    return (await this.#client.write(encoded, this.#call)) !== undefined
  }

  async update<T extends V>(
    key: Key,
    change: (value: T | undefined) => T | Promise<T>,
    options?: UpdateOptions,
  ): Promise<T> {
    checkFunction('update', change)
    checkOptions('update', options)
    const ttlMs = ttlOf(options?.ttl) ?? 'keep'
    let deadlineMs: number | undefined
    return this.#inTurn('update', key, async (needsLatest) => {
      deadlineMs ??= performance.now() + (this.#call.timeoutMs ?? defaultTimeoutMs)
      for (let refusals = 0; ; await backOff(++refusals)) {
        const record = await this.#client.get(key, needsLatest ? this.#latestCall : this.#call)
        if (record?.siblings !== undefined && this.#call.merge === undefined)
          throw new TypeError(
            'the record has siblings, and update() would keep only one of them: pass the option "merge"',
          )
        refuseCollection('update', record)
        const old = this.#value(record) as T | undefined
        const value = await change(old)
        refuseSpread('update', old, value)
        try {
          const version = await this.#replace(record, { ...putOf(key, value), ttlMs }, options?.conditional)
          return version === undefined ? conflict : value
        } catch (error) {
          // Since the read, concurrent writes have brought the key to its maximum number of siblings. This write was not
          // applied, so a retry is safe.
          if ((error as CaskadeError).code !== 'CASKADE_TOO_MANY_SIBLINGS' || performance.now() >= deadlineMs)
            throw error
        }
      }
    })
  }

  /** Runs a read-modify-write in the key's turn, and repeats it after each conflict. */
  async #inTurn<T>(
    name: 'update' | 'expire',
    key: Key,
    attempt: (needsLatest: boolean) => Promise<T | typeof conflict>,
  ): Promise<T> {
    const turn = this.#turns.begin(checkedKey(key))
    const conflicts = new Conflicts(name)
    let failure: unknown
    try {
      const waiting = this.#turns.wait(turn, this.#call.signal, this.#call.timeoutMs ?? defaultTimeoutMs)
      if (waiting !== undefined) await waiting
      for (;;) {
        // The call before it may have written through another session.
        const result = await attempt(conflicts.count > 0 || (waiting !== undefined && this.#call.session !== undefined))
        if (result !== conflict) return result
        await pauseAfter(conflicts)
      }
    } catch (error) {
      failure = error
      throw error
    } finally {
      this.#turns.end(turn, failure)
    }
  }

  /** Writes the result of `update`. Resolves to `undefined` after a conflict. */
  #replace(
    record: StoredRecord | undefined,
    put: Operation,
    conditional: boolean | undefined,
  ): Promise<number | undefined> {
    if (conditional) return this.#client.write([{ ...put, ifVersion: record?.version ?? 0 }], this.#call)
    const replacing = { ...put, replaces: record ?? null }
    if (conditional === false) return this.#client.write([replacing], this.#call)
    return this.#client.rawUpdate(replacing, this.#call.merge !== undefined, this.#call)
  }

  transaction<T>(run: (tx: Transaction<V, K>) => T | Promise<T>): Promise<T> {
    const conflicts = new Conflicts('transaction')
    return runTransaction(
      {
        read: (key) => this.#client.get(key, this.#strongCall),
        entry: (record, options) => this.#entry(record, options),
        expiryAfter: (ttl) => (ttl === undefined ? 0 : expiryAfter(ttl, Date.now())),
        commit: async (reads, writes) =>
          (await this.#client.write([...reads.map(checkOf), ...writes.map(writeOf)], this.#call)) !== undefined,
        afterConflict: () => pauseAfter(conflicts),
      },
      run,
    )
  }

  get #strongCall(): CallOptions {
    return { ...this.#call, consistency: 'strong' }
  }

  /** Options of a read that sees all acknowledged writes, in either kind of bucket. */
  get #latestCall(): CallOptions {
    return { ...this.#call, consistency: 'quorum' }
  }

  async clear(...range: [KeyRange?]): Promise<void> {
    await this.#client.clear(encodeRange(clearedRange(range)), this.#call)
  }

  // Range scans and change streams.

  keys(options?: ScanOptions): Results<K> {
    checkOptions('keys', options)
    return this.#results(options, true, ({ key }) => this.#decoder.key(key))
  }

  entries<T>(options?: ScanOptions & Encodings): Results<[K, T]> {
    checkOptions('entries', options)
    return this.#results(options, false, (record) => [this.#decoder.key(record.key), this.#value(record, options) as T])
  }

  scan<T>(options?: ScanOptions & Encodings): Results<Entry<T, K>> {
    checkOptions('scan', options)
    return this.#results(options, false, (record) => this.#entry(record, options) as Entry<T, K>)
  }

  #results<T>(
    { reverse, limit, unordered, ...range }: ScanOptions = {},
    keysOnly: boolean,
    toResult: (record: StoredRecord) => T,
  ): Results<T> {
    const options = {
      ...encodeRange(range),
      reverse,
      limit,
      unordered,
      keysOnly,
    }
    const pages = () => this.#client.pages(options, this.#call)
    return {
      async *[Symbol.asyncIterator]() {
        for await (const records of pages()) for (const record of records) yield toResult(record)
      },
      async toArray() {
        const results: T[] = []
        for await (const records of pages()) results.push(...records.map(toResult))
        return results
      },
    }
  }

  watch<T extends V>(options: StreamOptions): AsyncIterable<StreamChange<T, K>>
  watch<T extends V>(options?: WatchOptions): AsyncIterable<Change<T, K>>
  watch(options: WatchOptions | StreamOptions = {}): AsyncIterable<unknown> {
    checkWatch(options)
    const { prefix = '', signal = this.#call.signal } = options
    const call = { ...this.#call, signal }
    if (!('since' in options))
      return this.#changes(this.#client.watch(encodeKey(prefix), call, { multiMaster: options.multiMaster }))
    const records = (prefix: Uint8Array, atMajority: boolean) =>
      listed(this.#client.pages({ prefix, atMajority, unordered: true }, call))
    return changeStream(this.rawHistory, records, this.#decoder, { ...options, signal }, (record) =>
      this.#entry(record),
    )
  }

  async *#changes(changes: AsyncIterable<ClientChange>): AsyncGenerator<Change<unknown, K>, undefined> {
    for await (const change of changes) yield this.#decoder.change(change)
  }

  history(options?: HistoryOptions | boolean): Promise<HistoryState> {
    return changeHistory(this.rawHistory, options)
  }

  /** The underlying client, through which `@caskade/backup` reaches the raw records of all Redis databases. */
  get rawClient(): Client {
    return this.#client
  }

  get rawHistory(): StoreHistory {
    return this.#client.history(this.#call)
  }

  // Calls that manage and query secondary indexes.

  createIndex<T>(name: string, options: IndexOptions<T>): Promise<void> {
    return createIndex(this.#indexes, name, options as IndexOptions)
  }

  dropIndex(name: string): Promise<boolean> {
    return this.#indexes.drop(name)
  }

  indexes(): Promise<IndexState[]> {
    return this.#indexes.list()
  }

  query<T>(index: string, options?: QueryOptions & Encodings): QueryResults<Entry<T, K>> {
    return new IndexResults(this.#indexes, index, options, this.#decoder)
  }

  get #indexes(): StoreIndexes {
    return this.#client.indexes(this.#call)
  }

  // Calls that measure and free disk space.

  async diskUsage(none?: never): Promise<ServerDiskUsage> {
    checkOptions('diskUsage', none)
    return this.#client.diskUsage(this.#call)
  }

  async compact(options?: CompactOptions): Promise<void> {
    checkOptions('compact', options)
    await this.#client.compact({ ...this.#call, signal: options?.signal ?? this.#call.signal })
  }

  close(): Promise<void> {
    return this.#client.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Converts the pages of a scan for a change stream's initial snapshot. */
async function* listed(pages: AsyncIterable<StoredRecord[]>): AsyncGenerator<ListedRecord[], undefined> {
  for await (const records of pages) yield records.map(listedRecordOf)
}

function listedRecordOf(record: StoredRecord): ListedRecord {
  const { context } = record
  if (context === undefined) return record
  // A scan does not return the times of siblings, and the events of `watch` do not have them.
  const siblings = (record.siblings ?? [record]).map(({ value, tag }) => ({ value, tag, expiresAt: 0, timestampMs: 0 }))
  return { ...record, multiMaster: { context, siblings } }
}

/** Makes the operation replace only the values that a context covers. An empty context covers none. */
function withContext(operation: Operation, { context }: ContextOption = {}): Operation {
  if (context === undefined) return operation
  // Of the record on which a write is based, only the context is sent.
  const record = { key: noBytes, value: noBytes, tag: 0, version: 0, expiresAt: 0 }
  return { ...operation, replaces: { ...record, context: Buffer.from(context, 'base64url') } }
}

function checkedKey(key: Key): Key {
  if (!isUint8Array(key)) checkText(key)
  return key
}

/** Validates a time to live, and rounds it up to whole milliseconds. */
const ttlOf = (ttl: number | undefined) => (ttl === undefined ? undefined : expiryAfter(ttl, 0))

function putOf(key: Key, value: unknown, { ttl, ifVersion, ifNotExists }: PutOptions & Condition = {}): Operation {
  const { data, tag } = encodeValue(value)
  // `ifNotExists` contradicts a nonzero `ifVersion`. Make such a write fail by requiring a version that no record has.
  const version = ifNotExists !== true ? ifVersion : ifVersion ? Number.MAX_SAFE_INTEGER : 0
  return onlyIf(version, { type: 'put', key: checkedKey(key), value: data, tag, ttlMs: ttlOf(ttl) })
}

const deleteOf = (key: Key, { ifVersion }: Condition = {}): Operation =>
  onlyIf(ifVersion, { type: 'delete', key: checkedKey(key) })

const onlyIf = (ifVersion: number | undefined, operation: Operation): Operation =>
  ifVersion === undefined ? operation : { ifVersion, ...operation }

const checkOf = ({ key, record }: TransactionKey): Operation => ({
  type: 'check',
  key,
  ifVersion: record?.version ?? 0,
})

function writeOf({ key, record }: TransactionKey): Operation {
  if (record === undefined) return { type: 'delete', key }
  const { value, tag, expiresAt } = record
  // Send a relative TTL instead of the expiry time, because the node's clock may differ from this one.
  return { type: 'put', key, value, tag, ttlMs: expiresAt && Math.max(1, expiresAt - Date.now()) }
}
