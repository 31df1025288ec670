/** Maximum number of keys in one `Store.prefetch` call. Further keys are ignored. */
export const prefetchedKeysMax = 64

/** The keys of one `prefetch` call that have not been found in any memtable so far, and so remain to be looked up. */
export class PrefetchedKeys {
  count = 0
  readonly hashes = new Uint32Array(prefetchedKeysMax)
  /** For each key that is still to be looked up, its index in the caller's original batch of keys. */
  readonly numbers = new Uint8Array(prefetchedKeysMax)
  /** Scratch space, valid only within one call. */
  readonly offsets = new Uint32Array(prefetchedKeysMax)
}
