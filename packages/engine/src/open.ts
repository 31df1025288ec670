import { randomBytes } from 'node:crypto'
import { join, resolve } from 'node:path'
import { BitcaskStore, bitcaskDefaults } from './bitcask/bitcask-store.js'
import { ManifestCatalog } from './database/manifest-catalog.js'
import { withEncryption } from './encryption/encrypted-storage.js'
import { checkKeys } from './encryption/key-check.js'
import { CaskadeError, WrongKeyError } from './errors/errors.js'
import { type KeyRing, keyRingOf } from './interface/key-ring.js'
import { waitForLock } from './interface/lock-wait.js'
import type { RecordLog, RecordLogOptions } from './interface/record-log.js'
import type { OpenOptions, Store, StoreKind } from './interface/store.js'
import { areAddressesScarce } from './io/address-limit.js'
import { isCopyOnWrite } from './io/copy-on-write.js'
import { memoryLimitBytes, sizeForMemory } from './io/memory-limit.js'
import { openNodeStorage } from './io/node-storage.js'
import { checkNodeVersion } from './io/node-version.js'
import type { Storage } from './io/storage.js'
import { queueOf, runPostedJob } from './job-run.js'
import { WorkerPool } from './jobs/worker-pool.js'
import { ClockFile } from './log/clock-file.js'
import type { StoreRunners } from './log/log-store.js'
import { segmentGarbageMinFor } from './log/sizing-policy.js'
import { memtableBytesMaxFor, policyFor } from './lsm/compaction/growth-policy.js'
import { LsmStore, lsmDefaults } from './lsm/lsm-store.js'
import { currentName } from './manifest/manifest-format.js'
import { readManifest } from './manifest/manifest-log.js'
import { memberRefusal } from './manifest/member-directory.js'
import { kindOf } from './manifest/store-directory.js'
import { checkOpenOptions, checkRecordLogOptions, segmentBytesMin } from './open-options.js'
import { StoredRecordLog } from './records/stored-record-log.js'
import { defaultMappedBytes, defaultTableMemoryBytes, mappingFor } from './store-parts/mapping-policy.js'
import type { FeatureHost } from './store-parts/store-features.js'
import { isProcessDedicated } from './tools/dedicated-process.js'
import { inNextTurn, systemClock } from './tools/real-timers.js'
import type { ReachedTime } from './tools/store-time.js'

/** The background thread pool, shared by all stores. */
const pool = new WorkerPool(new URL('./job-worker.js', import.meta.url), runPostedJob)

const newSalt = () => randomBytes(4).readUInt32LE()

const isServer = ({ blocksWriters }: OpenOptions): boolean => blocksWriters === false || isProcessDedicated()

const newRunners = (pool: WorkerPool, mmap: 'auto' | 'off', keys: KeyRing | undefined): StoreRunners => ({
  flusher: pool.runner(queueOf, mmap, keys),
  compactor: pool.runner(queueOf, mmap, keys),
  allocator: pool.runner(queueOf, mmap, keys),
  remover: pool.runner(queueOf, mmap, keys),
  healer: pool.runner('healing', mmap, keys),
  warmer: pool.runner(queueOf, mmap, keys),
  onDemand: pool.runner(queueOf, mmap, keys),
  builder: pool.runner(queueOf, mmap, keys),
})

/**
 * Default `cacheBytes` of an encrypted store (256 MiB). It is larger because encrypted tables are not memory-mapped, so
 * all their blocks go through the cache.
 */
export const encryptedCacheBytes = 256 << 20

/**
 * Returns the storage layer for a directory. It checks the encryption keys first, because taking the lock would change
 * a file.
 */
function storageFor(directory: string, mmap: 'auto' | 'off', keys: KeyRing | undefined): Storage {
  const disk = openNodeStorage({ mmap })
  checkKeys(disk, directory, keys)
  return withEncryption(disk, keys)
}

/**
 * Opens the store in `directory`, and creates it if it does not exist. A directory can have only one writer at a time.
 *
 * After a crash, the write-ahead log is replayed, which takes some 100 ms for each full memtable that was not flushed.
 * If earlier processes left compactions far behind, the open also waits for them.
 *
 * @throws `CASKADE_LOCKED` if the directory is open elsewhere, after waiting for `lockWaitMs`.
 * @throws `CASKADE_CORRUPTION` if a file is corrupt or missing. See `repairStore`.
 * @throws `CASKADE_WRONG_KEY` if an encryption key is missing, or is given for an unencrypted store.
 * @throws `CASKADE_WRONG_STORE` if the directory holds the other backend or a record log.
 * @throws `CASKADE_NEWER_FORMAT` if a newer release wrote the directory.
 * @throws `CASKADE_TOO_OLD` if tables hold writes after `sequenceMax`.
 * @throws `CASKADE_IO` if file I/O fails, the directory is an unfinished checkpoint, or `readOnly` is set and there is
 * no store.
 * @throws `CASKADE_DISK_FULL` or `CASKADE_EXHAUSTED` if disk space or file descriptors run out.
 * @throws `TypeError` or `RangeError` if an option is unknown or invalid.
 * @example
 * ```ts
 * import { openStore } from '@caskade/engine'
 *
 * const users = await openStore('./users', { durability: 'sync' })
 * await users.put(Buffer.from('user:1'), Buffer.from('Ada'))
 * await users.close()
 * ```
 */
export const openStore = (directory: string, options: OpenOptions = {}): Promise<Store> =>
  openOn(pool, directory, options)

/** Opens a store like `openStore`, but runs its background jobs on the threads of `pool`. */
export async function openOn(pool: WorkerPool, directory: string, options: OpenOptions): Promise<Store> {
  checkNodeVersion()
  checkOpenOptions(directory, options)
  const path = resolve(directory)
  try {
    return await waitForLock(options, () => openStoreNow(pool, path, options))
  } catch (error) {
    throw options.readOnly === undefined ? withReadOnlyAdvice(error, path) : error
  }
}

/**
 * Adds the advice to use `readOnly` to an error caused by a read-only file system. Callers that do not offer that
 * option to their users, such as the server, suppress the advice by passing `readOnly: false`.
 */
function withReadOnlyAdvice(error: unknown, directory: string): unknown {
  if (!(error instanceof CaskadeError)) return error
  const { code, message, cause } = error
  if ((cause as NodeJS.ErrnoException | undefined)?.code !== 'EROFS' || !storeExists(directory)) return error
  return new CaskadeError(code, `${message}. To read the store anyway, open it with { readOnly: true }`, { cause })
}

function openStoreNow(pool: WorkerPool, directory: string, options: OpenOptions): Promise<Store> {
  const mmap = mappingFor(options.mmap)
  const keys = keyRingOf(options.encryption)
  const runners = newRunners(pool, mmap, keys)
  if (options.store === 'bitcask') return openBitcask(directory, options, mmap, runners)
  const storage = storageFor(directory, mmap, keys)
  const refusal = options.isMember === true ? undefined : memberRefusal(storage, directory)
  const memtableBytes = options.memtableBytes ?? defaultMemtableBytes(options)
  const resolvedOptions = {
    ...lsmDefaults,
    memtableBytes,
    isSegmentSizeSet: options.memtableBytes !== undefined,
    segmentGarbageMin: segmentGarbageMinFor(options.changesBytes),
    policy: policyFor(memtableBytes),
    memtableBytesMax: options.memtableBytes ?? memtableBytesMaxFor(memoryLimitBytes()),
    mappedBytes: options.mappedBytes ?? defaultMappedBytes(memoryLimitBytes(), areAddressesScarce()),
    tableMemoryBytes: defaultTableMemoryBytes(memoryLimitBytes(), areAddressesScarce()),
    copiesFilters: !isServer(options),
    defersIndexes: !isServer(options),
    cacheBytes: sizeForMemory(keys === undefined ? lsmDefaults.cacheBytes : encryptedCacheBytes),
    ...Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)),
    ...(refusal && { readOnly: true, refusal }),
    tables: {
      blockBytes: options.blockBytes ?? lsmDefaults.tables.blockBytes,
      bloomBitsPerKey: options.bloomBitsPerKey ?? lsmDefaults.tables.bloomBitsPerKey,
      compression: options.compression ?? lsmDefaults.tables.compression,
    },
    addFeatures: (host: FeatureHost) => new ManifestCatalog(host, options.runtime),
    clock: options.clock ?? systemClock,
    isServer: isServer(options),
    salt: newSalt,
    onEvent: options.onEvent ?? (() => {}),
  }
  return LsmStore.open(storage, directory, resolvedOptions, runners)
}

/** Returns the default `memtableBytes`. A lower `memtableBytesMax` lowers it, except 0, which only disables growth. */
const defaultMemtableBytes = ({ memtableBytesMax }: OpenOptions): number =>
  Math.min(sizeForMemory(lsmDefaults.memtableBytes), Math.max(memtableBytesMax || Infinity, segmentBytesMin))

function openBitcask(
  directory: string,
  options: OpenOptions,
  mmap: 'auto' | 'off',
  runners: StoreRunners,
): Promise<Store> {
  const resolvedOptions = {
    ...bitcaskDefaults,
    dataFileBytes: sizeForMemory(bitcaskDefaults.dataFileBytes),
    tableMemoryBytes: defaultTableMemoryBytes(memoryLimitBytes(), areAddressesScarce()),
    isSegmentSizeSet: options.dataFileBytes !== undefined,
    segmentGarbageMin: segmentGarbageMinFor(options.changesBytes),
    ...Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)),
    clock: options.clock ?? systemClock,
    isServer: isServer(options),
    salt: newSalt,
    onEvent: options.onEvent ?? (() => {}),
  }
  return BitcaskStore.open(openNodeStorage({ mmap }), directory, resolvedOptions, runners)
}

/**
 * Opens the record log (a standalone write-ahead log) in `directory`, and creates it if it does not exist. Only one
 * process can have it open at a time. After a crash, unsynced commits are replayed and fsynced.
 *
 * @throws `CASKADE_LOCKED` if the directory is open elsewhere, after waiting for `lockWaitMs`.
 * @throws `CASKADE_CORRUPTION` if a file is corrupt or missing. See the `onDamage` option.
 * @throws `CASKADE_WRONG_KEY` if an encryption key is missing, or is given for an unencrypted log.
 * @throws `CASKADE_WRONG_STORE` if the directory holds a key-value store.
 * @throws `CASKADE_NEWER_FORMAT` if a newer release wrote the directory.
 * @throws `CASKADE_READ_ONLY` if the log is a cluster member's journal and `isMember` is not set.
 * @throws `CASKADE_IO`, `CASKADE_DISK_FULL` or `CASKADE_EXHAUSTED` if file I/O fails.
 * @throws `TypeError` or `RangeError` if an option is unknown or invalid.
 * @example
 * ```ts
 * import { openRecordLog } from '@caskade/engine'
 *
 * const journal = await openRecordLog('./journal')
 * const entry = Buffer.from('first entry')
 * journal.append(entry, 0, entry.length)
 * journal.commit()
 * await journal.close()
 * ```
 */
export async function openRecordLog(directory: string, options: RecordLogOptions = {}): Promise<RecordLog> {
  checkRecordLogOptions(directory, options)
  const path = resolve(directory)
  return waitForLock(options, () => openRecordLogNow(path, options))
}

function openRecordLogNow(directory: string, options: RecordLogOptions): Promise<RecordLog> {
  // Log segments are never memory-mapped on a copy-on-write file system. A record log has no other data files and must
  // know whether its segments are mapped, so disable mapping entirely.
  const mmap = isCopyOnWrite(directory) ? 'off' : mappingFor(options.mmap)
  const { segmentBytes = sizeForMemory(64 << 20), onEvent = () => {}, onDamage } = options
  const resolvedOptions = { segmentBytes, onEvent, onDamage, salt: newSalt, later: inNextTurn }
  const keys = keyRingOf(options.encryption)
  const runners = {
    allocator: pool.runner(queueOf, mmap, keys),
    remover: pool.runner(queueOf, mmap, keys),
    builder: pool.runner(queueOf, mmap, keys),
  }
  const storage = storageFor(directory, mmap, keys)
  const refusal = options.isMember === true ? undefined : memberRefusal(storage, directory)
  if (refusal !== undefined) throw refusal
  return StoredRecordLog.open(storage, directory, resolvedOptions, runners)
}

/**
 * Returns the backend of the store in `directory`, or `undefined` if the directory holds no store. It takes no lock.
 */
export function storeKind(directory: string): StoreKind | undefined {
  try {
    const read = readManifest(openNodeStorage({ mmap: 'off' }), directory)
    const kind = read && kindOf(read.state)
    return kind === 'record log' ? undefined : kind
  } catch (error) {
    // An encrypted store must be LSM, because Bitcask does not support encryption.
    if (error instanceof WrongKeyError) return 'lsm'
    throw error
  }
}

/** Whether `directory` holds a store or a record log. It takes no lock and reads no file contents. */
export function storeExists(directory: string): boolean {
  return openNodeStorage({ mmap: 'off' }).size(join(directory, currentName)) !== undefined
}

/** Returns the time that the store in `directory` has persisted. It takes no lock. */
export const storedTimeOf = (directory: string): ReachedTime =>
  new ClockFile(openNodeStorage({ mmap: 'off' }), directory, true, () => {}).recovered
