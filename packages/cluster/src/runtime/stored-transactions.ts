import type { Store } from '@caskade/engine'
import { kindOf } from '@caskade/engine/internal'
import { hiddenKind } from '../strong/journal/locks.js'
import { keyText } from '../strong/journal/pending-writes.js'
import { lockedKeys, readLock, readPartitionWrites } from '../strong/journal/transaction-format.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import { hiddenKeys } from './engine-strong-store.js'

/**
 * For a node that is alone with the records of a node of a cluster, such as a backup of it: ends the transactions of that
 * cluster as its leaders would have done, and removes their hidden records. Tokens stay: a node alone has them too.
 */
export function endStoredTransactions(store: Store): void {
  const hidden: Uint8Array[] = []
  /** By attempt. */
  const locked = new Map<string, string[]>()
  /** By attempt: the partition where it has locked `everyKey`. */
  const lockedPartitions = new Map<string, number>()
  const outcomes: { readonly id: string; readonly partitionWrites: Uint8Array; readonly version: number }[] = []
  for (const { key, value, tag, version } of store.scan({ prefix: hiddenKeys })) {
    // After the hash tag.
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

/** A partition without the lock has the writes already. A lock names the head of a collection, and not its pages. */
function isMissing(writes: Uint8Array, locked: ReadonlySet<string>): boolean {
  for (const cursor = new WriteCursor().begin(writes); cursor.next(); )
    if (locked.has(keyText(cursor.bytes, cursor.keyStart, cursor.keyEnd))) return true
  return false
}

function writeAll(store: Store, writes: Uint8Array, version: number): void {
  for (const cursor = new WriteCursor().begin(writes); cursor.next(); ) {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete, expiresAt, tag } = cursor
    if (isDelete) store.deleteFrom(bytes, keyStart, keyEnd)
    else store.putFrom(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, version)
  }
}
