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

/** Options of `db.open()`: those of classic-level, and some of the engine. */
export interface OpenOptions extends AbstractOpenOptions {
  /** Compress values in tables with LZ4 if they get smaller; default `true`. */
  compression?: boolean | undefined
  /** Cache for blocks of tables that are not mapped; default 64 MiB. */
  cacheSize?: number | undefined
  /** Size of a log segment, which is also the memtable; default 16 MiB. */
  writeBufferSize?: number | undefined
  /** Size of a block in a table; default 4096. */
  blockSize?: number | undefined
  /** Size of a table that compaction writes; default 32 MiB. */
  maxFileSize?: number | undefined
  /** Has no effect. */
  maxOpenFiles?: number | undefined
  /** Has no effect: blocks have no restart points. */
  blockRestartInterval?: number | undefined
  /** `true` is refused (`LEVEL_NOT_SUPPORTED`): only one thread may use a database. */
  multithreading?: boolean | undefined
  /**
   * When a write resolves, it survives
   * - `os` (default): a crash of the process, as in classic-level
   * - `sync`: a crash of the machine, as if every write had `sync: true`
   * - `interval`: a crash of the machine, except for writes of the last second
   */
  durability?: Durability | undefined
  /** With `durability: 'interval'`: milliseconds between syncs; default 1000. */
  syncIntervalMs?: number | undefined
  /**
   * Changes no file, and creates no database. Writes fail with `LEVEL_READONLY`. Many readers can have a database open
   * together, but not beside a writer (`LEVEL_LOCKED`).
   */
  readOnly?: boolean | undefined
  /** How long to wait for a database that is open elsewhere, before `LEVEL_LOCKED`; default 0. `close()` ends the wait. */
  lockWaitMs?: number | undefined
  /** Size of Bloom filters in bits per key; default 10. */
  bloomBitsPerKey?: number | undefined
  /** `on`: map files into memory if the platform supports it; `auto` (default): the same, but not in a worker; `off`: never. */
  mmap?: 'auto' | 'on' | 'off' | undefined
  /** Encrypts the files with AES-256-GCM. A database with plain files is refused: `CaskadeLevel.encrypt` encrypts it. */
  encryption?: EncryptionOptions | undefined
  /** Called after recovery, compactions and failures, for logging. */
  onEvent?: ((event: StoreEvent) => void) | undefined
}

export interface DatabaseOptions<K, V> extends AbstractDatabaseOptions<K, V>, Omit<OpenOptions, 'passive'> {}

export interface ReadOptions {
  /** Has no effect: scans do not displace the cache anyway. */
  fillCache?: boolean | undefined
}

export interface WriteOptions {
  /** Resolve only when the write is on the disk. Writes at the same time share one sync (group commit). */
  sync?: boolean | undefined
}

export interface ExpiryOptions {
  /** Milliseconds until the entry expires; by default, it never does. */
  ttl?: number | undefined
}

export type BatchOperation<TDatabase, K, V> =
  | (AbstractBatchPutOperation<TDatabase, K, V> & ExpiryOptions)
  | AbstractBatchDelOperation<TDatabase, K>

export interface GetOptions<K, V> extends AbstractGetOptions<K, V>, ReadOptions {}
export interface GetManyOptions<K, V> extends AbstractGetManyOptions<K, V>, ReadOptions {}
export interface HasOptions<K> extends AbstractHasOptions<K>, ReadOptions {}
export interface HasManyOptions<K> extends AbstractHasManyOptions<K>, ReadOptions {}
export interface PutOptions<K, V> extends AbstractPutOptions<K, V>, WriteOptions, ExpiryOptions {}
export interface DelOptions<K> extends AbstractDelOptions<K>, WriteOptions {}
/** `ttl` is for all puts of the batch that have none of their own. */
export interface BatchOptions<K, V> extends AbstractBatchOptions<K, V>, WriteOptions, ExpiryOptions {}
export interface ChainedBatchPutOptions<TDatabase, K, V>
  extends AbstractChainedBatchPutOptions<TDatabase, K, V>,
    ExpiryOptions {}
export interface ChainedBatchWriteOptions extends AbstractChainedBatchWriteOptions, WriteOptions {}

export interface AdditionalIteratorOptions extends ReadOptions {
  /** `nextv()` returns fewer entries if they have more bytes than this; default 16 KiB. */
  highWaterMarkBytes?: number | undefined
}

export type IteratorOptions<K, V> = AbstractIteratorOptions<K, V> & AdditionalIteratorOptions
export type KeyIteratorOptions<K> = AbstractKeyIteratorOptions<K> & AdditionalIteratorOptions
export type ValueIteratorOptions<K, V> = AbstractValueIteratorOptions<K, V> & AdditionalIteratorOptions

/** For `approximateSize` and `compactRange`. */
export interface StartEndOptions<K> {
  /** Encodes `start` and `end`. */
  keyEncoding?: string | Transcoder.PartialEncoder<K> | undefined
}

/** Less than the engine's default: programs often have many databases open, and each one allocates a log segment. */
const writeBufferSizeDefault = 16 << 20

/** The engine's names for these options. Missing ones keep the engine's default. */
export function engineOptions(options: OpenOptions): EngineOptions {
  const { compression, cacheSize, writeBufferSize, blockSize, maxFileSize } = options
  const { durability, syncIntervalMs, readOnly, lockWaitMs, bloomBitsPerKey, mmap, encryption, onEvent } = options
  const given = {
    compression: compression === undefined ? undefined : compression ? 'lz4' : 'none',
    cacheBytes: cacheSize,
    memtableBytes: writeBufferSize ?? writeBufferSizeDefault,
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
