import { type BitcaskOptions, BitcaskStore, bitcaskDefaults } from '../bitcask/bitcask-store.js'
import type { Storage } from '../io/storage.js'
import type { StoreRunners } from '../log/log-store.js'
import { inlineRunners } from './inline-jobs.js'
import { storeDirectory } from './inline-store.js'

/** Opens a Bitcask store on any storage. Like `openInline`, it is deterministic. */
export function openInlineBitcask(
  storage: Storage,
  options: Partial<BitcaskOptions> = {},
  later?: (run: () => void) => void,
  directory = storeDirectory,
  runners: StoreRunners = inlineRunners(storage, later),
): Promise<BitcaskStore> {
  let salt = 1
  const resolvedOptions: BitcaskOptions = {
    ...bitcaskDefaults,
    dataFileBytes: 16 << 10,
    policy: { smallFiles: 4 },
    snapshotKeysMin: 0,
    clock: () => 0,
    monotonicMs: () => 0,
    salt: () => salt++,
    onEvent: () => {},
    later: later ?? queueMicrotask,
    wakeLater: () => () => {},
    startDelayMs: 0,
    ...options,
  }
  return BitcaskStore.open(storage, directory, resolvedOptions, runners)
}
