import { ManifestCatalog } from '../database/manifest-catalog.js'
import type { OpenOptions, StoreEvent } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import type { StoreRunners } from '../log/log-store.js'
import { type LsmOptions, LsmStore, lsmDefaults } from '../lsm/lsm-store.js'
import { inlineRunners } from './inline-jobs.js'
import { type PowerCutOptions, PowerCutStorage } from './power-cut-storage.js'

export const storeDirectory = '/store'

/** Opens an LSM store on any storage. It is deterministic: no thread, no timer, fixed salts and a fixed clock. */
export function openInline(
  storage: Storage,
  options: Partial<LsmOptions> & Pick<OpenOptions, 'runtime'> = {},
  later?: (run: () => void) => void,
  directory = storeDirectory,
  runners: StoreRunners = inlineRunners(storage, later),
): Promise<LsmStore> {
  let salt = 1
  const resolvedOptions: LsmOptions = {
    ...lsmDefaults,
    memtableBytes: 16 << 10,
    tableBytes: 16 << 10,
    emptyKeysMin: 2,
    policy: { level0Tables: 2, baseBytes: 32 << 10, growth: 4 },
    clock: () => 0,
    monotonicMs: () => 0,
    salt: () => salt++,
    onEvent: () => {},
    wakeLater: () => () => {},
    startDelayMs: 0,
    addFeatures: (host) => new ManifestCatalog(host, options.runtime),
    ...options,
  }
  return LsmStore.open(storage, directory, resolvedOptions, runners)
}

/** A disk in memory with one store on it. */
export class InlineStoreDisk {
  readonly storage: PowerCutStorage
  readonly events: StoreEvent[] = []

  constructor(options: PowerCutOptions, storage = new PowerCutStorage(options)) {
    this.storage = storage
  }

  open(options: Partial<LsmOptions> = {}): Promise<LsmStore> {
    return openInline(this.storage, { onEvent: (event) => this.events.push(event), ...options })
  }

  /** Throws if a file is still open. Call it after the store was closed, or could not be opened. */
  expectNothingOpen(): void {
    if (this.storage.openFiles !== 0) throw new Error(`${this.storage.openFiles} files were left open`)
  }
}
