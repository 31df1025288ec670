import { MemoryStore, valueTag, versionMin } from '@caskade/engine'
import { expect, test } from 'vitest'
import { hiddenKind } from '../strong/journal/locks.js'
import { attemptId, writeLock, writePartitionWrites } from '../strong/journal/transaction-format.js'
import { WriteListBuilder } from '../strong/journal/write-list.js'
import { EngineStrongStore } from './engine-strong-store.js'
import { endStoredTransactions } from './stored-transactions.js'

const bytes = (text: string) => Buffer.from(text)
/** An expiry time in the year 2200. */
const expiresAt = 7_258_118_400_000

test.each([
  ['the written keys', ['a', 'b']],
  ['all keys', ['other', '']],
])('a node alone ends the transactions of a cluster from whose node it has the records: a lock on %s', (_, locked) => {
  const store = new MemoryStore()
  const strong = new EngineStrongStore(store, { partitions: 4, onDurable: () => {}, onSyncFailed: () => {} })
  const hide = (partition: number, kind: number, name: Uint8Array, value: Uint8Array) =>
    store.putSync(Buffer.concat([strong.hiddenPrefix(partition), Uint8Array.of(kind), name]), value, {
      tag: valueTag.hidden,
      version: versionMin + 7,
    })
  const writes = (key: string, deleted: string) => {
    const list = new WriteListBuilder()
    list.put(bytes(key), 0, key.length, bytes('new'), 0, 3, expiresAt, valueTag.text)
    list.delete(bytes(deleted), 0, deleted.length)
    // Include a write to a collection's B-tree page. Transactions never lock such pages.
    list.put(bytes(`page of ${key}`), 0, 9, bytes('new'), 0, 3, 0, valueTag.page)
    return list.copy()
  }
  const home = locked.includes('') ? 0 : 3
  const lock = (...keys: string[]) => writeLock({ home, limitMs: 1, keys: keys.map(bytes) })
  for (const key of ['a', 'b', 'c', 'd', 'e']) store.putSync(bytes(key), bytes('old'))
  const [happened, unknown] = [attemptId(1, 1), attemptId(1, 2)]
  // Partition 0 has not applied its part of the transaction's writes. Partition 1 has applied its part, and other
  // commands have since overwritten those keys.
  const partitionWrites = [
    { partition: 0, writes: writes('a', 'b') },
    { partition: 1, writes: writes('c', 'd') },
  ]
  hide(home, hiddenKind.outcome, happened, writePartitionWrites(partitionWrites))
  hide(0, hiddenKind.lock, happened, lock(...locked))
  hide(1, hiddenKind.lock, unknown, lock('e'))
  hide(2, hiddenKind.token, bytes('token'), bytes('reply'))
  const like = Buffer.concat([strong.hiddenPrefix(0), bytes('of a client')])
  store.putSync(like, bytes('old'))

  endStoredTransactions(store)
  const content = Array.from(store.scan(), ({ key, value }) => `${Buffer.from(key)}=${Buffer.from(value)}`)
  const token = expect.stringMatching(/token=reply$/)
  expect(content).toEqual([token, `${like}=old`, 'a=new', 'c=old', 'd=old', 'e=old', 'page of a=new'])
  expect(store.getEntry(bytes('a'))).toMatchObject({ expiresAt, tag: valueTag.text, version: versionMin + 7 })
})
