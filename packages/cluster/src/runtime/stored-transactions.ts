import type { Store } from '@caskade/engine'
import { kindOf } from '@caskade/engine/internal'
import { hiddenKind } from '../strong/journal/locks.js'
import { keyText } from '../strong/journal/pending-writes.js'
import { lockedKeys, readLock, readPartitionWrites } from '../strong/journal/transaction-format.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import { hiddenKeys } from './engine-strong-store.js'

/**
 * Resolves the unfinished transactions in a cluster member's store that is opened standalone, such as a backup. Each
 * transaction ends as the cluster's leaders would have ended it, and its internal lock and outcome records are removed.
 * Idempotency tokens stay, because a standalone node uses them too.
 */
export function endStoredTransactions(store: Store): void {
  const hidden: Uint8Array[] = []
  /** The locked keys, by the id of the transaction attempt (one try at a transaction) that holds them. */
  const locked = new Map<string, string[]>()
  /**
   * The partitions that are locked entirely (`everyKey`), by the id of the transaction attempt (one try at a
   * transaction) that holds the lock.
   */
  const lockedPartitions = new Map<string, number>()
  const outcomes: { readonly id: string; readonly partitionWrites: Uint8Array; readonly version: number }[] = []
  for (const { key, value, tag, version } of store.scan({ prefix: hiddenKeys })) {
    // An internal key contains a hash tag in braces. The byte after the closing brace (0x7d) says what kind of record
    // it is.
    const at = key.indexOf(0x7d) + 1
    if (kindOf(tag) !== 'note' || key[at] === hiddenKind.token) continue
    hidden.push(key)
    const id = keyText(key, at + 1, key.length)
    if (key[at] === hiddenKind.lock) {
      const keys = lockedKeys(value, 0, value.length)
      locked.set(id, [...(locked.get(id) ?? []), ...keys])
      if (keys.includes('')) lockedPartitions.set(id, readLock(value).home)
    } else if (key[at] === hiddenKind.outcome) outcomes.push({ id, partitionWrites: value, version })
  }
  if (hidden.length === 0) return
  store.atomic(() => {
    for (const { id, partitionWrites, version } of outcomes) {
      const missing = new Set(locked.get(id))
      for (const { partition, writes } of readPartitionWrites(partitionWrites))
        if (lockedPartitions.get(id) === partition || isMissing(writes, missing)) writeAll(store, writes, version)
    }
    for (const key of hidden) store.deleteSync(key)
  })
}

/**
 * Whether a partition has yet to apply a transaction's writes. That is the case if at least one written key is still
 * locked. Requiring a lock on every written key would be wrong, because the B-tree pages of a collection are never
 * locked, only its root record.
 */
function isMissing(writes: Uint8Array, locked: ReadonlySet<string>): boolean {
  for (const cursor = new WriteCursor().begin(writes); cursor.next();)
    if (locked.has(keyText(cursor.bytes, cursor.keyStart, cursor.keyEnd))) return true
  return false
}

function writeAll(store: Store, writes: Uint8Array, version: number): void {
  for (const cursor = new WriteCursor().begin(writes); cursor.next();) {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete, expiresAt, tag } = cursor
    if (isDelete) store.deleteFrom(bytes, keyStart, keyEnd)
    else store.putFrom(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, version)
  }
}
