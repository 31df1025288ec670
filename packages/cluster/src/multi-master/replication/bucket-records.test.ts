import { openInline, PowerCutStorage } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import type { Bucket, Topology } from '../../port/topology.js'
import { EngineReplicaStore } from '../../store/engine-replica-store.js'
import { BucketRecords } from './bucket-records.js'
import { partitionOf, storedKey } from './stored-key.js'

test('a page ends after many collected tombstones, also if each partition has few', async () => {
  const partitions = 16
  const engine = await openInline(new PowerCutStorage({ mapped: true }), { memtableBytes: 64 << 20 })
  const store = new EngineReplicaStore(engine, { onDurable: () => {}, onSyncFailed: () => {} })
  for (let i = 0; i < 100_000; i++) {
    const key = storedKey(1, Buffer.from(`key${i}`))
    store.put(partitionOf(key, partitions), key, Uint8Array.of(0))
    store.remove(partitionOf(key, partitions), key)
  }
  while (!store.prepareScan());
  const topology = { partitions, members: [], buckets: [], moves: [], claim: [] } as unknown as Topology
  const records = new BucketRecords(store, topology, { number: 1 } as Bucket)

  let pages = 0
  let last: Uint8Array | undefined
  do {
    const page = records.page(new Uint8Array(), last, 1000, 0)
    expect(page.keys).toEqual([])
    last = page.last
    pages++
  } while (last !== undefined)
  expect(pages).toBeGreaterThan(1)
  await engine.close()
})
