import type { Durability, EncryptionOptions, OpenOptions as EngineOptions, StoreEvent } from '@caskade/engine'
import type {
  AbstractBatchDelOperation,
  AbstractBatchOptions,
  AbstractBatchPutOperation,
  AbstractChainedBatchPutOptions,
  AbstractChainedBatchWriteOptions,
  AbstractDatabaseOptions,
  AbstractDelOptions,
  AbstractGetManyOptions,
  AbstractGetOptions,
  AbstractHasManyOptions,
  AbstractHasOptions,
  AbstractIteratorOptions,
  AbstractKeyIteratorOptions,
  AbstractOpenOptions,
  AbstractPutOptions,
  AbstractValueIteratorOptions,
  Transcoder,
} from 'abstract-level'

/** Options of `CaskadeLevel.open`: the options of classic-level, and some of Caskade's engine. */
export interface OpenOptions extends AbstractOpenOptions {
  /**
   * Whether to compress values in tables with LZ4. A value is stored compressed only if that makes it smaller.
   * @default true
   */
  compression?: boolean | undefined
  /**
   * Size of the block cache for tables that are not memory-mapped, in bytes.
   * @default 64 MiB, or 256 MiB with `encryption`; less under a memory limit below 2 GiB
   */
  cacheSize?: number | undefined
  /**
   * Size of a write-ahead log segment, which is also the memtable, in bytes. At least 8 KiB.
   * @default follows the live data and the write rate, from 4 to 16 MiB; less on a small disk
   */
  writeBufferSize?: number | undefined
  /**
   * How much garbage (overwritten or deleted entries) the database may hold per byte of live data, from 0.1 to
   * `Infinity`. A higher ratio makes overwrites faster and uses more disk.
   * @default 0.7
   */
  garbageRatio?: number | undefined
  /**
   * Target size of a block in a table, in bytes. From 64 bytes to 1 MiB.
   * @default 4096
   */
  blockSize?: number | undefined
  /**
   * Target size of the tables that compaction writes, in bytes.
   * @default 32 MiB, or less on a small disk
   */
  maxFileSize?: number | undefined
  /** Accepted for compatibility with classic-level, but ignored. */
  maxOpenFiles?: number | undefined
  /** Accepted for compatibility with classic-level, but ignored: Caskade's blocks have no restart points. */
  blockRestartInterval?: number | undefined
  /**
   * Not supported: only one thread may use a database. With `true`, opening fails with `LEVEL_NOT_SUPPORTED`.
   * @default false
   */
  multithreading?: boolean | undefined
  /**
   * Which failures an acknowledged write survives:
   * - `'os'`: a process crash, as in classic-level.
   * - `'interval'`: also a power loss, except for writes made in the last `syncIntervalMs`.
   * - `'sync'`: also a power loss, as if every write had `sync: true`.
   * @default 'interval'
   */
  durability?: Durability | undefined
  /**
   * Time between fsyncs with `durability: 'interval'`, in milliseconds.
   * @default 1000
   */
  syncIntervalMs?: number | undefined
  /**
   * Opens an existing database without changing any file. Writes fail with `LEVEL_READONLY`. Several readers can share
   * a database with each other, but not with a writer (`LEVEL_LOCKED`).
   * @default false
   */
  readOnly?: boolean | undefined
  /**
   * How long to wait for a database that is open elsewhere before failing with `LEVEL_LOCKED`, in milliseconds.
   * `Infinity` is allowed, and `close()` cancels the wait.
   * @default 0
   */
  lockWaitMs?: number | undefined
  /**
   * Size of the Bloom filters, in bits per key. From 0 to 64.
   * @default 10
   */
  bloomBitsPerKey?: number | undefined
  /**
   * Whether to memory-map files. `'on'` maps them if the platform supports it, `'auto'` does so except in a worker
   * thread, and `'off'` never does.
   * @default 'auto'
   */
  mmap?: 'auto' | 'on' | 'off' | undefined
  /**
   * Keys for encrypting the files at rest with AES-256-GCM. An existing unencrypted database fails to open with this
   * option: encrypt it first with `CaskadeLevel.encrypt`.
   * @default no encryption
   */
  encryption?: EncryptionOptions | undefined
  /**
   * Receives the engine's events, such as recovery, compactions and failures, for logging.
   * @default none
   */
  onEvent?: ((event: StoreEvent) => void) | undefined
}

/** Options of the `CaskadeLevel` constructor: the default encodings, and the options for opening the database. */
export interface DatabaseOptions<K, V> extends AbstractDatabaseOptions<K, V>, Omit<OpenOptions, 'passive'> {}

/** The options that all reads accept. */
export interface ReadOptions {
  /**
   * Accepted for compatibility with classic-level, but ignored: scans do not displace the cache's hot blocks anyway.
   */
  fillCache?: boolean | undefined
}

/** The options that all writes accept. */
export interface WriteOptions {
  /**
   * Resolves only after an fsync, so that the write survives a power loss. Concurrent writes share one fsync (group
   * commit).
   * @default false
   */
  sync?: boolean | undefined
}

/** The expiry option of a put, which classic-level does not have. */
export interface ExpiryOptions {
  /**
   * Time to live in milliseconds, above 0. The entry expires after this time.
   * @default no expiry
   */
  ttl?: number | undefined
}

/** One operation of `CaskadeLevel.batch`: a `put`, optionally with a `ttl` in milliseconds, or a `del`. */
export type BatchOperation<TDatabase, K, V> =
  (AbstractBatchPutOperation<TDatabase, K, V> & ExpiryOptions) | AbstractBatchDelOperation<TDatabase, K>

/** Options of `CaskadeLevel.get` and `CaskadeLevel.getSync`. */
export interface GetOptions<K, V> extends AbstractGetOptions<K, V>, ReadOptions {}
/** Options of `CaskadeLevel.getMany`. */
export interface GetManyOptions<K, V> extends AbstractGetManyOptions<K, V>, ReadOptions {}
/** Options of `CaskadeLevel.has`. */
export interface HasOptions<K> extends AbstractHasOptions<K>, ReadOptions {}
/** Options of `CaskadeLevel.hasMany`. */
export interface HasManyOptions<K> extends AbstractHasManyOptions<K>, ReadOptions {}
/** Options of `CaskadeLevel.put`. */
export interface PutOptions<K, V> extends AbstractPutOptions<K, V>, WriteOptions, ExpiryOptions {}
/** Options of `CaskadeLevel.del`. */
export interface DelOptions<K> extends AbstractDelOptions<K>, WriteOptions {}
/** Options of `CaskadeLevel.batch`. `ttl` applies to every put in the batch that has no `ttl` of its own. */
export interface BatchOptions<K, V> extends AbstractBatchOptions<K, V>, WriteOptions, ExpiryOptions {}
/** Options of `ChainedBatch.put`. */
export interface ChainedBatchPutOptions<TDatabase, K, V>
  extends AbstractChainedBatchPutOptions<TDatabase, K, V>,
    ExpiryOptions {}
/** Options of `ChainedBatch.write`. */
export interface ChainedBatchWriteOptions extends AbstractChainedBatchWriteOptions, WriteOptions {}

/** The iterator options that classic-level adds to those of abstract-level. */
export interface AdditionalIteratorOptions extends ReadOptions {
  /**
   * Soft size limit for the result of `nextv()`, in bytes. The call stops after the entry that exceeds this limit, and
   * so may return fewer entries than requested.
   * @default 16 KiB
   */
  highWaterMarkBytes?: number | undefined
}

/** Options of `CaskadeLevel.iterator`. */
export type IteratorOptions<K, V> = AbstractIteratorOptions<K, V> & AdditionalIteratorOptions
/** Options of `CaskadeLevel.keys`. */
export type KeyIteratorOptions<K> = AbstractKeyIteratorOptions<K> & AdditionalIteratorOptions
/** Options of `CaskadeLevel.values`. */
export type ValueIteratorOptions<K, V> = AbstractValueIteratorOptions<K, V> & AdditionalIteratorOptions

/** Options of `CaskadeLevel.approximateSize` and `CaskadeLevel.compactRange`. */
export interface StartEndOptions<K> {
  /**
   * The encoding of the keys `start` and `end`.
   * @default the database's key encoding
   */
  keyEncoding?: string | Transcoder.PartialEncoder<K> | undefined
}

/**
 * Largest default log segment size. It is smaller than the engine's default, because programs often have many databases open,
 * and each allocates a segment.
 */
const writeBufferSizeDefault = 16 << 20

/**
 * Translates `OpenOptions` into the engine's options. Omitted options keep the engine's defaults, except
 * `writeBufferSize`. The package exports only this function's type, so it cannot be called from outside.
 */
export function engineOptions(options: OpenOptions): EngineOptions {
  const { compression, cacheSize, writeBufferSize, blockSize, maxFileSize, garbageRatio } = options
  const { durability, syncIntervalMs, readOnly, lockWaitMs, bloomBitsPerKey, mmap, encryption, onEvent } = options
  const given = {
    compression: compression === undefined ? undefined : compression ? 'lz4' : 'none',
    cacheBytes: cacheSize,
    memtableBytes: writeBufferSize,
    memtableBytesMax: writeBufferSize === undefined ? writeBufferSizeDefault : undefined,
    garbageRatio,
    blockBytes: blockSize,
    tableBytes: maxFileSize,
    durability,
    syncIntervalMs,
    readOnly,
    lockWaitMs,
    bloomBitsPerKey,
    mmap,
    encryption,
    onEvent,
  } as const
  return Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
}
