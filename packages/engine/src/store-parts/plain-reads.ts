import type { BorrowedRecord, Store } from '../interface/store.js'

/*
 * A mapped file reflects any later change by the disk or another program. Each read therefore verifies the checksum of
 * the data that it returns. Otherwise corrupt data could be stored or sent under a new checksum, which would hide the
 * corruption permanently.
 *
 * The one exception is a *plain read*: a lookup whose result goes only to a client. It trusts bytes that this process
 * has already written or verified, because the checksum would take longer than the lookup.
 * docs/internals/engine/durability.md#when-checksums-are-verified
 */

/**
 * Whether the current thread's reads may skip the checksum of data that was already verified. Change the flag only
 * around synchronous code, and restore it in `finally`.
 */
export const reads = { arePlain: false }

/**
 * Runs `read` synchronously. If `arePlain` is true, its reads skip the checksum of data that was already verified.
 * Otherwise they always verify it.
 */
export function withPlainReads<T>(arePlain: boolean, read: () => T): T {
  const before = reads.arePlain
  reads.arePlain = arePlain
  try {
    return read()
  } finally {
    reads.arePlain = before
  }
}

/**
 * Reads like `store.borrow`, but does not reverify the checksum of mapped data that this process has already written or
 * verified. Use it only if the result will not be stored again, since a new checksum would hide any corruption. With
 * `isPlain` set to `false`, it verifies as usual.
 */
export function borrowPlain(
  store: Pick<Store, 'borrow'>,
  source: Uint8Array,
  start: number,
  end: number,
  isPlain = true,
): BorrowedRecord | undefined {
  const before = reads.arePlain
  reads.arePlain = isPlain
  try {
    return store.borrow(source, start, end)
  } finally {
    reads.arePlain = before
  }
}
