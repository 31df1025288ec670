/** A live record that a batched lookup has found. It is valid until the next call to the store. */
export interface FoundValue {
  /** Length of the value in bytes. */
  readonly size: number
  readonly tag: number
  /** Expiry time in Unix milliseconds, or 0 if the record never expires. */
  readonly expiresAt: number
  /**
   * Copies or decompresses the value to `target[at]`, and may overwrite up to 16 bytes (`wideBytes`) after it. Returns
   * false if the value is malformed, which `Store.borrow` then reports.
   */
  copyTo(target: DataView, at: number): boolean
}

/** Gives the results of the last `Store.prefetch` by position, which saves `borrow`'s key comparison and copy. */
export interface BatchReads {
  /**
   * Reads key `index` of the prefetched keys, like a plain read with `borrow`. `source` and `bounds` must be what was
   * passed to `prefetch`, unchanged. Returns `absent` if the key has no live record. Returns `unknown` if the caller
   * must use `borrow`, as after another `prefetch` or for a value above `bytesMax`. The caller must have set
   * `reads.arePlain`.
   */
  readPrefetched(
    source: Uint8Array,
    bounds: Int32Array,
    index: number,
    bytesMax: number,
  ): FoundValue | 'absent' | 'unknown'
}

/** Key of the store property behind `batchReadsOf`. A symbol keeps it out of the store's public interface. */
export const batchReads: unique symbol = Symbol('batchReads')

/** Returns the store's `BatchReads`, or `undefined` if all its reads must go through `borrow` now. */
export const batchReadsOf = (store: object): BatchReads | undefined =>
  (store as { readonly [batchReads]?: BatchReads })[batchReads]
