import { expect, test } from 'vitest'
import type { NodeConfig } from '../../port/node-config.js'
import { idOf, SmallCluster, text, valuesOf } from '../../testing/small-cluster.js'
import { LongRecords, transferMsOf } from './long-records.js'

// Records that are longer than a peer's queue, on nodes that always have a write to sync.

const values = [...'abc'].map((letter) => ({ value: text(letter.repeat(10_000)), expiresAt: 0 }))

function busyCluster(config: Partial<NodeConfig>) {
  const cluster = new SmallCluster({ config: { peerBytesMax: 20_000, ...config } })
  cluster.isolate(3)
  cluster.put(1, 'k', '', { bucket: 's', restoredRecord: { values, replaces: true } })
  cluster.run(300)
  expect(cluster.stored(3, 'k', 1)).toBeUndefined()
  for (const member of [1, 2]) cluster.stores[member]!.slow = true
  cluster.isolate()
  const runUntil = (isDone: () => boolean): void => {
    for (let ms = 0; ms < 3000 && !isDone(); ms++) {
      for (const member of [1, 2]) {
        cluster.stores[member]!.becomeDurable()
        cluster.stores[member]!.putMeta('busy', text(`${ms}`))
      }
      cluster.run(1)
    }
  }
  return { cluster, runUntil }
}

test.each<[string, Partial<NodeConfig>]>([
  ['a hint', {}],
  ['anti-entropy', { hintBytesMax: 0, repairIntervalMs: 1000 }],
])('%s delivers a long record', (_, config) => {
  const { cluster, runUntil } = busyCluster(config)
  runUntil(() => cluster.stored(3, 'k', 1) !== undefined)
  expect(cluster.stored(3, 'k', 1)).toEqual(cluster.stored(1, 'k', 1))
})

test('a read gets a long record that is not durable yet without asking again', () => {
  const cluster = new SmallCluster({ config: { peerBytesMax: 20_000 } })
  cluster.stores[3]!.slow = true
  cluster.put(1, 'k', '', { bucket: 's', restoredRecord: { values, replaces: true } })
  const id = cluster.request(1, { type: 'get', bucket: 's', key: text('k'), level: 'all' })
  cluster.run(5)
  cluster.stores[3]!.becomeDurable()
  cluster.run(5)
  expect(valuesOf(cluster.results.get(id)).map(({ length }) => length)).toEqual([10_000, 10_000, 10_000])
})

const longValue = new Uint8Array(8 << 20)
const longWrite = {
  bucket: 's',
  key: text('k'),
  restoredRecord: { values: [{ value: longValue, expiresAt: 0 }], replaces: true },
}

/** Runs the cluster while all long frames are lost, and returns their number. */
function lostFrames(cluster: SmallCluster, ms: number): number {
  let count = 0
  for (let i = 0; i < ms; i++) {
    const others = cluster.sent.filter(({ frame }) => frame.length < longValue.length)
    count += cluster.sent.splice(0, cluster.sent.length, ...others).length - others.length
    cluster.run(1)
  }
  return count
}

test('a long write is sent again only after its transfer time, or after a disconnect', () => {
  const cluster = new SmallCluster({ config: { hintBytesMax: 0 } })
  const id = cluster.request(1, { type: 'put', value: text(''), deadlineMs: 20_000, ...longWrite })
  expect([lostFrames(cluster, 1900), lostFrames(cluster, 1400)]).toEqual([2, 2])
  cluster.nodes[1]!.disconnected(idOf(2), true, cluster.now())
  expect(cluster.resultOf(id).status).toBe('ok')
})

test('a long reply is sent again only after its transfer time, or after a disconnect', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', '', longWrite)
  cluster.run(3000)
  cluster.request(1, { type: 'get', bucket: 's', key: text('k'), level: 'all', deadlineMs: 20_000 })
  expect([lostFrames(cluster, 1900), lostFrames(cluster, 600)]).toEqual([2, 2])
  cluster.nodes[2]!.disconnected(idOf(1), true, cluster.now())
  expect(lostFrames(cluster, 400)).toBe(1)
})

test('only long records are remembered, each for its own request', () => {
  const records = new LongRecords()
  const requests = [
    { requester: 0, id: 1 },
    { requester: 1, id: 1 },
    { requester: 1, id: 2 },
  ]
  const remembered = () => requests.map((each) => records.has(each))
  records.add(requests[0]!, longValue.subarray(1))
  for (const each of requests.slice(1)) records.add(each, longValue)
  records.delete(requests[2]!)
  records.age(2047)
  expect([remembered(), transferMsOf(longValue)]).toEqual([[false, true, false], 2048])
  records.age(1)
  expect(remembered()).toEqual([false, false, false])
})
