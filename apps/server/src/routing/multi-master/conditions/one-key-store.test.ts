import { expect, test } from 'vitest'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { FetchedKey } from '../fetched-store.js'
import { OneKeyStore } from './one-key-store.js'

const [key, value] = [Buffer.from('key'), Buffer.from('new')]

/** A store at the time 100, whose read has found `old` with the version 4. */
function storeWith(ttlMs = 0): OneKeyStore {
  const bucket = { prefix: 'k', ttlMs, replication: { resolution: { rule: 'lww' } } } as MultiMasterBucket
  const fetched = new FetchedKey(bucket, key)
  const values = [{ value: Buffer.from('\0old'), timestampMs: 1, expiresAt: 100 }]
  fetched.reset({ status: 'ok', values, version: 4, timestampMs: 1, context: new Uint8Array() })
  return new OneKeyStore(fetched, 100)
}

function recordIn(store: OneKeyStore) {
  const entry = store.getEntry(key)
  return entry && [Buffer.from(entry.value).toString(), entry.tag, entry.expiresAt, entry.version]
}

test('reads see the buffered write, unless it has expired', () => {
  const store = storeWith()
  const after = (write: () => unknown) => {
    write()
    return recordIn(store)
  }
  expect([
    recordIn(store),
    after(() => store.putSync(key, value, { tag: 2, expiresAt: 101 })),
    after(() => store.putSync(key, value, { expiresAt: 100 })),
    after(() => store.putSync(key, value)),
    after(() => store.deleteSync(key)),
  ]).toEqual([['old', 0, 100, 4], ['new', 2, 101, 0], undefined, ['new', 0, 0, 0], undefined])
})

test("a write without an expiry has the bucket's at once", () => {
  const store = storeWith(50)
  store.putSync(key, value)
  expect(recordIn(store)).toEqual(['new', 0, 150, 0])
})

test.each(['ke', 'keys', 'kex'])('every use of the key %s throws', (name) => {
  const [store, other] = [storeWith(), Buffer.from(name)]
  for (const use of [() => store.getEntry(other), () => store.putSync(other, value), () => store.deleteSync(other)])
    expect(use).toThrow(expect.objectContaining({ code: 'CASKADE_WRONG_BUCKET_KIND' }))
  expect([recordIn(store), store.writtenBytes]).toEqual([['old', 0, 100, 4], 0])
})

test('an atomic batch that throws goes back to the write before it', () => {
  const store = storeWith()
  const fail = () =>
    store.atomic(() => {
      store.putSync(key, Buffer.from('rolled back'), { expiresAt: 500 })
      throw new Error('failed')
    })
  expect(fail).toThrow('failed')
  expect([recordIn(store), store.writtenBytes]).toEqual([['old', 0, 100, 4], 0])
  store.atomic(() => store.putSync(key, value))
  expect(fail).toThrow('failed')
  expect([recordIn(store), store.writtenBytes]).toEqual([['new', 0, 0, 0], 6])
})

test('a command may write 64 MiB', () => {
  const store = storeWith()
  const line = Buffer.from('..key.new.')
  store.writtenBytes = (64 << 20) - 9
  store.putFrom(line, 2, 5, line, 6, 9, 0, 0)
  store.deleteFrom(line, 2, 5)
  expect(() => store.deleteSync(key)).toThrow('at most 67108864 bytes')
})
