import { randomBytes } from 'node:crypto'
import { join, resolve } from 'node:path'
import { BitcaskStore, bitcaskDefaults } from './bitcask/bitcask-store.js'
import { ManifestCatalog } from './database/manifest-catalog.js'
import { isProcessDedicated } from './dedicated-process.js'
import { withEncryption } from './encryption/encrypted-storage.js'
import { checkKeys } from './encryption/key-check.js'
import { CaskadeError, WrongKeyError } from './errors.js'
import { isCopyOnWrite } from './io/copy-on-write.js'
import { memoryLimitBytes, sizeForMemory } from './io/memory-limit.js'
import { openNodeStorage } from './io/node-storage.js'
import type { Storage } from './io/storage.js'
import { runPostedJob } from './job-run.js'
import { WorkerPool } from './jobs/worker-pool.js'
import { type KeyRing, keyRingOf } from './key-ring.js'
import { waitForLock } from './lock-wait.js'
import type { StoreRunners } from './log/log-store.js'
import { memtableBytesMaxFor, policyFor } from './lsm/compaction/growth-policy.js'
import { LsmStore, lsmDefaults } from './lsm/lsm-store.js'
import { currentName } from './manifest/manifest-format.js'
import { readManifest } from './manifest/manifest-log.js'
import { memberRefusal } from './manifest/member-directory.js'
import { kindOf } from './manifest/store-directory.js'
import { mappingFor } from './mapping-policy.js'
import { checkOpenOptions, checkRecordLogOptions } from './open-options.js'
import { inNextTurn, systemClock } from './real-timers.js'
import type { RecordLog, RecordLogOptions } from './record-log.js'
import { StoredRecordLog } from './records/stored-record-log.js'
import type { OpenOptions, Store, StoreKind } from './store.js'
import type { FeatureHost } from './store-features.js'

/** The threads of this process, shared by all stores. */
const pool = new WorkerPool(new URL('./job-worker.js', import.meta.url), runPostedJob)

const newSalt = () => randomBytes(4).readUInt32LE()

const isServer = ({ blocksWriters }: OpenOptions): boolean => blocksWriters === false || isProcessDedicated()

const newRunners = (pool: WorkerPool, mmap: 'auto' | 'off', keys: KeyRing | undefined): StoreRunners => ({
  flusher: pool.runner('writers', mmap, keys),
  compactor: pool.runner('background', mmap, keys),
  allocator: pool.runner('writers', mmap, keys),
  remover: pool.runner('writers', mmap, keys),
  healer: pool.runner('healing', mmap, keys),
  warmer: pool.runner('warmup', mmap, keys),
  onDemand: pool.runner('background', mmap, keys),
  builder: pool.runner('background', mmap, keys),
})

/** Encrypted tables are not mapped: all their blocks are read through the cache. */
export const encryptedCacheBytes = 256 << 20

/** Refuses wrong keys before the lock is taken, which would change a file. */
function storageFor(directory: string, mmap: 'auto' | 'off', keys: KeyRing | undefined): Storage {
  const disk = openNodeStorage({ mmap })
  checkKeys(disk, directory, keys)
  return withEncryption(disk, keys)
}

/**
 * Opens the store in a directory, or creates it. Only one process at a time can have it open. After a crash the log is
 * replayed, which takes some 100 ms for each full memtable that was not flushed. If earlier processes have left background
 * work far behind, it waits for that. Throws `LockedError`,
 * `CorruptionError`, `NewerFormatError` or `WrongKeyError`, and a `TypeError` or `RangeError` for wrong options.
 */
export const openStore = (directory: string, options: OpenOptions = {}): Promise<Store> =>
  openOn(pool, directory, options)

/** As `openStore`, with the background jobs on the threads of `pool`. */
export async function openOn(pool: WorkerPool, directory: string, options: OpenOptions): Promise<Store> {
  checkOpenOptions(directory, options)
  const path = resolve(directory)
  try {
    return await waitForLock(options, () => openStoreNow(pool, path, options))
  } catch (error) {
    throw options.readOnly === undefined ? withReadOnlyAdvice(error, path) : error
  }
}

/** A caller that does not offer `readOnly` to its users, such as the server, avoids this advice with `readOnly: false`. */
function withReadOnlyAdvice(error: unknown, directory: string): unknown {
  if (!(error instanceof CaskadeError)) return error
  const { code, message, cause } = error
  if ((cause as NodeJS.ErrnoException | undefined)?.code !== 'EROFS' || !storeExists(directory)) return error
  return new CaskadeError(code, `${message}. To read it as it is, open it with { readOnly: true }`, { cause })
}

function openStoreNow(pool: WorkerPool, directory: string, options: OpenOptions): Promise<Store> {
  const mmap = mappingFor(options.mmap)
  const keys = keyRingOf(options.encryption)
  const runners = newRunners(pool, mmap, keys)
  if (options.store === 'bitcask') return openBitcask(directory, options, mmap, runners)
  const storage = storageFor(directory, mmap, keys)
  const refusal = options.isMember === true ? undefined : memberRefusal(storage, directory)
  const memtableBytes = options.memtableBytes ?? sizeForMemory(lsmDefaults.memtableBytes)
  const resolvedOptions = {
    ...lsmDefaults,
    memtableBytes,
    policy: policyFor(memtableBytes),
    memtableBytesMax: options.memtableBytes ?? memtableBytesMaxFor(memoryLimitBytes()),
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

function openBitcask(
  directory: string,
  options: OpenOptions,
  mmap: 'auto' | 'off',
  runners: StoreRunners,
): Promise<Store> {
  const resolvedOptions = {
    ...bitcaskDefaults,
    dataFileBytes: sizeForMemory(bitcaskDefaults.dataFileBytes),
    ...Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)),
    clock: options.clock ?? systemClock,
    isServer: isServer(options),
    salt: newSalt,
    onEvent: options.onEvent ?? (() => {}),
  }
  return BitcaskStore.open(openNodeStorage({ mmap }), directory, resolvedOptions, runners)
}

/**
 * Opens the record log in a directory, or creates it. Only one process at a time can have it open. After a crash, the
 * records that were not synced are replayed and synced. Throws the same errors as `openStore`.
 */
export async function openRecordLog(directory: string, options: RecordLogOptions = {}): Promise<RecordLog> {
  checkRecordLogOptions(directory, options)
  const path = resolve(directory)
  return waitForLock(options, () => openRecordLogNow(path, options))
}

function openRecordLogNow(directory: string, options: RecordLogOptions): Promise<RecordLog> {
  // All of its files are segments, and it must know whether they are mapped.
  const mmap = isCopyOnWrite(directory) ? 'off' : mappingFor(options.mmap)
  const { segmentBytes = sizeForMemory(64 << 20), onEvent = () => {}, onDamage } = options
  const resolvedOptions = { segmentBytes, onEvent, onDamage, salt: newSalt, later: inNextTurn }
  const keys = keyRingOf(options.encryption)
  const runners = { allocator: pool.runner('writers', mmap, keys), remover: pool.runner('writers', mmap, keys) }
  const storage = storageFor(directory, mmap, keys)
  const refusal = options.isMember === true ? undefined : memberRefusal(storage, directory)
  if (refusal !== undefined) throw refusal
  return StoredRecordLog.open(storage, directory, resolvedOptions, runners)
}

/** The backend of the store in a directory; `undefined` if there is no store. Takes no lock. */
export function storeKind(directory: string): StoreKind | undefined {
  try {
    const read = readManifest(openNodeStorage({ mmap: 'off' }), directory)
    const kind = read && kindOf(read.state)
    return kind === 'record log' ? undefined : kind
  } catch (error) {
    // No other store can be encrypted.
    if (error instanceof WrongKeyError) return 'lsm'
    throw error
  }
}

/** Whether there is a store in a directory. Takes no lock, and reads no file. */
export function storeExists(directory: string): boolean {
  return openNodeStorage({ mmap: 'off' }).size(join(directory, currentName)) !== undefined
}
