import { expect, test } from 'vitest'
import { CoordinatedCluster } from '../testing/coordinated-cluster.js'
import { SmallCluster, text, valuesOf } from '../testing/small-cluster.js'
import { frameHeaderBytes, messageHeaderBytes } from '../wire/frame-format.js'
import { messageType } from '../wire/message-type.js'

// A crash must not undo anything that a node has told other nodes about its store. Each test stalls the syncs of a
// node's store, so that its writes do not become durable.

function typesIn(frame: Uint8Array): number[] {
  const types: number[] = []
  const bytes = Buffer.from(frame)
  for (let at = frameHeaderBytes; at < bytes.length; at += messageHeaderBytes + bytes.readUInt32LE(at + 1))
    types.push(bytes[at]!)
  return types
}

/** Writes a record that only member 1 has, and keeps that write from becoming durable. */
function withUndurableRecord(cluster: SmallCluster): void {
  cluster.put(1, 'other', 'makes the minting epoch durable', { level: 'all' })
  cluster.stores[1]!.slow = true
  cluster.link = () => false
  cluster.request(1, {
    type: 'put',
    key: text('key'),
    value: text('value'),
    level: 'one',
    deadlineMs: cluster.nowMs + 5,
  })
  cluster.run(10)
  cluster.link = () => true
  expect(cluster.stored(1, 'key')).toBeDefined()
}

test.each([
  ['a hint', {}],
  ['the answer to a pull', { hintBytesMax: 0, repairIntervalMs: 200 }],
])('%s does not bring a record to others before it is durable', (_, config) => {
  const cluster = new SmallCluster({ config })
  withUndurableRecord(cluster)
  cluster.run(3000)
  expect([2, 3].map((member) => cluster.stored(member, 'key'))).toEqual([undefined, undefined])
  cluster.stores[1]!.slow = false
  cluster.stores[1]!.becomeDurable()
  cluster.run(3000)
  for (const member of [2, 3]) expect(cluster.stored(member, 'key')).toEqual(cluster.stored(1, 'key'))
})

test('a node does not answer a read from its own record before that is durable', () => {
  const cluster = new SmallCluster({ config: { hintBytesMax: 0 } })
  withUndurableRecord(cluster)
  cluster.link = () => false
  const read = cluster.request(1, { type: 'get', key: text('key'), level: 'one' })
  cluster.run(100)
  expect(cluster.results.get(read)).toBeUndefined()
  cluster.stores[1]!.becomeDurable()
  expect(valuesOf(cluster.resultOf(read))).toEqual(['value'])
})

test('a report of a repair round does not leave before its fence is durable', () => {
  const cluster = new SmallCluster({ config: { repairIntervalMs: 200, tombstoneGraceMs: 0 } })
  cluster.run(1000)
  cluster.stores[1]!.slow = true
  cluster.stores[1]!.putMeta('any', text('write'))
  // Let the messages in flight arrive.
  cluster.run(5)
  const reports = () =>
    cluster.sent.filter(({ from, frame }) => from === 1 && typesIn(frame).includes(messageType.repairReport))
  for (let ms = 0; ms < 1000; ms++) {
    cluster.run(1)
    expect(reports()).toEqual([])
  }
  cluster.stores[1]!.becomeDurable()
  cluster.run(1)
  expect(reports()).not.toEqual([])
})

test('a voter neither promises nor accepts before that is durable', () => {
  const cluster = new CoordinatedCluster(3)
  cluster.run(2000)
  const others = [2, 3].map((number) => cluster.store(number))
  for (const store of others) store.slow = true
  const accepted = () => others.map((store) => store.getMeta('acceptor-accepted'))
  const before = accepted()
  const change = { type: 'setSettings', settings: { movesMax: 1 } } as const
  const now = { monotonicMs: cluster.nowMs, wallMs: 1_700_000_000_000 + cluster.nowMs }
  cluster.node(1).change({ id: 1, change, deadlineMs: cluster.nowMs + 5000 }, now)
  const sync = () => {
    for (const [i, store] of others.entries()) {
      store.becomeDurable()
      cluster.node(i + 2).tick({ ...now, monotonicMs: cluster.nowMs })
    }
    cluster.run(10)
  }
  cluster.run(10)
  expect(accepted()).toEqual(before)
  sync()
  expect(accepted()).not.toEqual(before)
  expect(cluster.changes.get(1)).toBeUndefined()
  sync()
  expect(cluster.changes.get(1)).toMatchObject({ status: 'ok' })
})
