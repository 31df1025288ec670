import type { Durability, Store, StoreEvent } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { type CipherName, encryptedOn } from './encrypted-disk.js'
import { inKeyOrder } from './in-key-order.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { openInline } from './inline-store.js'

/** Options that every backend has, under the same names. */
export interface BackendOptions {
  durability?: Durability
  /** Size of a log segment, in bytes. */
  segmentBytes?: number
  /** With this option, `segmentBytes` is only the full size, and segments follow the live data down to this size. */
  segmentGarbageMin?: number
  changesBytes?: number
  /** Size of the block cache. Bitcask has none. */
  cacheBytes?: number
  retryMs?: number
  readOnly?: boolean
  uniqueVersions?: boolean
  clock?: () => number
  salt?: () => number
  onEvent?: (event: StoreEvent) => void
}

/** Opens a store of one backend on any storage. */
export interface Backend {
  name: 'lsm' | 'bitcask'
  /** The cipher for encryption at rest. Absent if the files are unencrypted. */
  cipher?: CipherName
  open(
    storage: Storage,
    options?: BackendOptions,
    later?: (run: () => void) => void,
    directory?: string,
  ): Promise<Store>
}

const sizing = ({ segmentGarbageMin }: BackendOptions) => ({ isSegmentSizeSet: segmentGarbageMin === undefined })

export const lsm: Backend = {
  name: 'lsm',
  open: (storage, { segmentBytes, ...options } = {}, later, directory) =>
    openInline(
      storage,
      { ...options, ...sizing(options), ...(segmentBytes !== undefined && { memtableBytes: segmentBytes }) },
      later,
      directory,
    ),
}

/** The LSM store with encrypted files. */
export const encryptedLsm = (cipher: CipherName): Backend => ({
  name: 'lsm',
  cipher,
  open: (storage, ...others) => lsm.open(encryptedOn(storage, cipher), ...others),
})

/** The Bitcask backend. Its scans are sorted, so that tests can compare them with those of the LSM backend. */
export const bitcask: Backend = {
  name: 'bitcask',
  open: async (storage, { segmentBytes, cacheBytes: _, ...options } = {}, later, directory) =>
    inKeyOrder(
      await openInlineBitcask(
        storage,
        { ...options, ...sizing(options), ...(segmentBytes !== undefined && { dataFileBytes: segmentBytes }) },
        later,
        directory,
      ),
    ),
}

export const backends = [lsm, bitcask]
