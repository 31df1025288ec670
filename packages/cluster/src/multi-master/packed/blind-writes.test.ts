import { expect, test, vi } from 'vitest'
import type { ClientRequest } from '../../port/client-request.js'
import { highestProtocol } from '../../port/protocol.js'
import type { Topology } from '../../port/topology.js'
import { entriesPartition } from '../../store/replica-store.js'
import { StoreError } from '../../store/store-error.js'
import { SmallCluster, text, valuesOf } from '../../testing/small-cluster.js'
import { wrongTrees } from '../../testing/tree-audit.js'
import { storedKey } from '../replication/stored-key.js'

/** Three nodes whose hash trees are ready. Node 1 mints each write, and waits for all replicas. */
class Rig {
  readonly cluster = new SmallCluster({ config: { repairIntervalMs: 1e12, hintBytesMax: 0 } })
  readonly store = this.cluster.stores[2]!
  readonly node = this.cluster.nodes[2]!
  /** The size of each batch that node 2 has tried to store. */
  readonly batches: number[] = []
  #ids = 100

  constructor(topology: object = {}) {
    const { cluster, store } = this
    cluster.adopt({ ...cluster.topology, ...topology, epoch: 2 } as Topology)
    cluster.put(1, 'first', 'v')
    for (const member of [1, 2, 3]) cluster.nodes[member]!.repair.trees.of(0)
    cluster.run(5)
    const putAll = store.putAll.bind(store)
    store.putAll = (batch) => {
      this.batches.push(batch.count)
      putAll(batch)
    }
  }

  /** Starts writes such as `key=value`, or `key` for a deletion, in one turn. Returns a function that lists their results. */
  write(writes: string[], more: object = {}): () => unknown[] {
    const { cluster } = this
    const ids = writes.map((each) => {
      const [key, value] = each.split('=')
      const fields = value === undefined ? { type: 'delete' } : { type: 'put', value: text(value) }
      const request = { id: ++this.#ids, bucket: 'b', key: text(key!), level: 'all', deadlineMs: cluster.nowMs + 1000 }
      cluster.nodes[1]!.request({ ...request, ...fields, ...more } as ClientRequest, cluster.now(1))
      return request.id
    })
    cluster.run(5)
    return () =>
      ids.map((id) => cluster.results.get(id)).map((each) => (each && 'code' in each ? each.code : each?.status))
  }

  /** Returns the keys whose record at node 2 is that of node 1. Node 2's hash tree must match its records. */
  replicated(keys: string[], bucket = 0): string[] {
    const { cluster } = this
    expect(wrongTrees(this.node.repair.trees, this.store, cluster.topology)).toEqual([])
    return keys.filter((key) => String(cluster.stored(2, key, bucket)) === String(cluster.stored(1, key, bucket)))
  }
}

const uncertain = 'CASKADE_UNCERTAIN'

test('a blind write stores or removes its key entry in its batch, unless the minter has kept its own', () => {
  const rig = new Rig()
  const { store } = rig
  const entries = (): string[] =>
    store
      .scan(entriesPartition, undefined, 9, text('k'))
      .map(({ key, record }) => `${Buffer.from(key.subarray(3))}${record.length}`)
  const writesOf = (writes: string[], more?: object): number => {
    const { ticket } = store
    expect(rig.write(writes, more)()).toEqual(writes.map(() => 'ok'))
    return store.ticket - ticket
  }
  expect([writesOf(['a=1', 'b=1', 'c=1']), entries()]).toEqual([6, ['a0', 'b0', 'c0', 'first0']])
  expect([writesOf(['a=2', 'b=2']), writesOf(['a=3', 'b', 'c=2']), entries()]).toEqual([2, 4, ['a0', 'c0', 'first0']])
  expect([writesOf(['a=4'], { expiresAt: 2e12 }), entries()]).toEqual([2, ['a6', 'c0', 'first0']])
  expect(rig.batches).toEqual([3, 2, 3, 1])

  vi.spyOn(store, 'putReserved').mockImplementationOnce(() => {
    throw new StoreError('CASKADE_IO', 'failed')
  })
  rig.write(['d=1'])
  expect([rig.replicated(['d']), entries()]).toEqual([[], ['a6', 'c0', 'first0']])
})

test('a replica stores the writes of a block in batches of up to 64', () => {
  const rig = new Rig()
  const keys = Array.from({ length: 130 }, (_, i) => `k${i}`)
  expect(rig.write(keys.map((key) => `${key}=v`))()).toEqual(keys.map(() => 'ok'))
  expect([rig.batches, rig.replicated(keys)]).toEqual([[64, 64, 2], keys])
})

test('a write may build on the leaf of an earlier one in its batch', () => {
  const rig = new Rig()
  expect(rig.write(['a=1', 'a=2', 'a', 'a=3'])()).toEqual(['ok', 'ok', 'ok', 'ok'])
  expect([rig.batches, rig.replicated(['a']), valuesOf(rig.cluster.get(2, 'a'))]).toEqual([[4], ['a'], ['3']])
})

test('a write whose leaf differs ends the batch, and is merged after it', () => {
  const rig = new Rig()
  rig.cluster.isolate(2)
  rig.cluster.put(1, 'missed', 'old')
  rig.cluster.isolate()
  const keys = ['a', 'b', 'missed', 'c']
  const stored: string[] = []
  rig.store.onPut = (_, key) => stored.push(String(Buffer.from(key.subarray(4))))
  expect(rig.write(keys.map((key) => `${key}=v`))()).toEqual(keys.map(() => 'ok'))
  expect([rig.batches, stored, rig.replicated(keys)]).toEqual([[2, 1], keys, keys])
})

test('a batch that fails in the middle stores nothing, restores its leaves, and is refused as a whole', () => {
  const rig = new Rig()
  const keys = Array.from({ length: 66 }, (_, i) => `k${i}`)
  rig.store.onPut = (_, key) => {
    if (String(key) === String(storedKey(0, text('k65')))) throw new StoreError('CASKADE_EXHAUSTED', 'no descriptors')
  }
  expect(rig.write(keys.map((key) => `${key}=v`))()).toEqual(keys.map((_, i) => (i < 64 ? 'ok' : uncertain)))
  expect(rig.replicated(keys)).toEqual(keys.slice(0, 64))
})

test('on a full disk, the deletions of a refused batch use the reserved space', () => {
  const rig = new Rig()
  rig.write(['a=1', 'b=1', 'c=1'])
  rig.store.shortage = 'reserve'
  expect(rig.write(['a=2', 'b', 'c=2'])()).toEqual([uncertain, 'ok', uncertain])
  expect(rig.replicated(['a', 'b', 'c'])).toEqual(['b'])
})

test('no batch begins during a write stall', () => {
  const rig = new Rig()
  rig.store.isThrottled = () => true
  const results = rig.write(['a=1', 'b=1'])
  expect([results(), rig.replicated(['a', 'b'])]).toEqual([[undefined, undefined], []])
  rig.store.isThrottled = () => false
  rig.cluster.run(5)
  expect([results(), rig.replicated(['a', 'b']), rig.batches]).toEqual([['ok', 'ok'], ['a', 'b'], []])
})

test('a key that an index covers is not written blindly, because its old entries must be removed', () => {
  const indexes = [{ name: 'v', prefix: 'indexed', paths: ['v'], number: 1 }]
  const rig = new Rig({
    protocol: highestProtocol,
    prefixes: [{ prefix: '', multiMaster: 'b', ttlMs: 0, state: 'active', since: 1 }],
    catalog: { revision: 1, value: { indexes, indexCount: 1 } },
  })
  expect(rig.write(['a=1', 'b=1', 'indexed=1', 'c=1'])()).toEqual(['ok', 'ok', 'ok', 'ok'])
  expect(rig.batches).toEqual([2, 1])
})

test.each([
  [-1, [1]],
  [0, []],
])('with a fence %i ms after its timestamp, a write is stored in the batches %j', (afterMs, batches) => {
  const rig = new Rig()
  vi.spyOn(rig.node.local.watermarks, 'fencedMs', 'get').mockReturnValue(rig.cluster.wallMs + afterMs)
  rig.write(['a=1'])
  expect(rig.batches).toEqual(batches)
})

test("a blind write advances the replica's clock", () => {
  const rig = new Rig()
  rig.cluster.clockErrorsMs.set(1, 300)
  const stampMs = rig.cluster.now(1).wallMs
  rig.write(['a=1'])
  rig.cluster.isolate(1)
  expect([rig.batches, rig.cluster.put(2, 'b', '1')]).toMatchObject([[1], { timestampMs: stampMs }])
})

test('a blind deletion tells the collector of tombstones about its leaf', () => {
  const rig = new Rig()
  const addAt = vi.spyOn(rig.node.repair.trees.of(0)!.collectable, 'addAt')
  rig.write(['a=1', 'b'])
  const [, , high, low] = storedKey(0, text('b'))
  expect([rig.batches, addAt.mock.calls.map(([leaf]) => leaf)]).toEqual([[2], [256 * high! + low!]])
})

test.each<[string, (rig: Rig) => unknown, number[]]>([
  ['is verified', () => {}, [1]],
  ['is checking its disk', (rig) => rig.node.holdRequestsWhile(() => true), []],
  ['is unverified', (rig) => vi.spyOn(rig.node.replica, 'isUnverified').mockReturnValue(true), []],
])('a write with replacesAll is blind only at a verified replica: one that %s', (_, prepare, batches) => {
  const rig = new Rig()
  prepare(rig)
  rig.write(['a=1'], { bucket: 's', replacesAll: true })
  expect(rig.batches).toEqual(batches)
  rig.write(['b=1'], { bucket: 's' })
  expect(rig.batches).toEqual([...batches, 1])
})
