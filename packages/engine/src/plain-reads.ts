import type { BorrowedRecord, Store } from './store.js'

/*
 * A mapped file shows whatever the disk or another program changes in it. So each read verifies the checksum of what it
 * returns: its result may be stored or sent under a new checksum, which would hide the damage for good.
 *
 * The one exception is a *plain read*, a lookup whose result goes to a client and nowhere else. It trusts bytes that this
 * process has written or verified before, because the checksum would cost more than the lookup.
 * docs/engine/durability.md#when-checksums-are-verified
 */

/** The state of this thread. Change it only around synchronous code, and restore it in `finally`. */
export const reads = { arePlain: false }

/** Runs `read` with plain reads switched on or off. */
export function withPlainReads<T>(arePlain: boolean, read: () => T): T {
  const before = reads.arePlain
  reads.arePlain = arePlain
  try {
    return read()
  } finally {
    reads.arePlain = before
  }
}

/** The same for one `store.borrow`, without the allocation of a closure. */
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
