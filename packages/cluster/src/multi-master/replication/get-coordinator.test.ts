import { expect, test } from 'vitest'
import type { Result } from '../../port/result.js'
import { idOf, SmallCluster, text, valuesOf } from '../../testing/small-cluster.js'
import { storedKey } from './stored-key.js'

const key = (name: string, bucket = 0) => storedKey(bucket, text(name))

/** Sets up a write that members 2 and 3 have, but member 1 does not. */
function disagreeing(cluster: SmallCluster): void {
  cluster.put(2, 'k', 'old')
  cluster.run(5)
  const old = cluster.stored(1, 'k')!
  cluster.put(2, 'k', 'new')
  cluster.run(300)
  cluster.stores[1]!.put(0, key('k'), old)
}

test('a read that finds different records writes their merge back before it answers', () => {
  const cluster = new SmallCluster()
  disagreeing(cluster)
  expect(valuesOf(cluster.get(1, 'k'))).toEqual(['new'])
  expect(cluster.stored(1, 'k')).toEqual(cluster.stored(2, 'k'))
  expect(cluster.nodes[1]!.gets.repairs).toBe(1)
  expect(valuesOf(cluster.get(1, 'k', { level: 'one' }))).toEqual(['new'])
})

test('a read is answered only when the record that it found is durable on enough owners', () => {
  const cluster = new SmallCluster()
  // Only member 3 keeps the record.
  cluster.put(3, 'k', 'v', { w: 1 })
  cluster.run(5)
  const record = cluster.stored(3, 'k')!
  for (const member of [1, 2]) cluster.stores[member]!.remove(0, key('k'))
  cluster.verdicts.set(2, 'dead')
  cluster.stores[1]!.slow = true
  const id = cluster.request(1, { type: 'get', key: text('k') })
  cluster.run(5)
  expect([cluster.stored(1, 'k'), cluster.results.has(id)]).toEqual([record, false])
  cluster.stores[1]!.becomeDurable()
  cluster.run(1)
  expect(valuesOf(cluster.results.get(id))).toEqual(['v'])
})

test('a read asks another replica when one is slow', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'v')
  cluster.link = (from) => from !== 2
  const begun = cluster.nowMs
  for (let i = 0; i < 20; i++) expect(valuesOf(cluster.get(1, 'k'))).toEqual(['v'])
  expect(cluster.nowMs - begun).toBeLessThan(200)
  // The slow replica is remembered, so most reads asked the other one first.
  expect(cluster.nodes[1]!.gets.hedges).toBeLessThan(6)
})

test('without a quorum a read fails at its deadline, and a read at level one succeeds', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'v')
  cluster.link = () => false
  expect(cluster.get(1, 'k')).toMatchObject({ status: 'error', code: 'CASKADE_UNAVAILABLE' })
  expect(valuesOf(cluster.get(1, 'k', { level: 'one' }))).toEqual(['v'])
})

test('a reply that arrives after the deadline does not count, even if no timer has run since', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'v')
  const id = cluster.request(1, { type: 'get', key: text('k'), deadlineMs: cluster.nowMs + 50 })
  const [query] = cluster.sent.splice(0)
  cluster.nodes[2]!.receive(idOf(1), query!.frame, cluster.now())
  cluster.nodes[2]!.tick(cluster.now())
  const [response] = cluster.sent.splice(0)
  // Advance the clock past the read's deadline without running timers, as if the process had been paused, and then
  // deliver the reply.
  cluster.nowMs += 60
  cluster.nodes[1]!.receive(idOf(2), response!.frame, cluster.now())
  expect(cluster.results.get(id)).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})

test('a late reply is ignored', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'old')
  cluster.run(5)
  cluster.request(1, { type: 'get', key: text('k'), deadlineMs: cluster.nowMs + 5 })
  const [query] = cluster.sent.splice(0)
  cluster.nodes[query!.to]!.receive(idOf(1), query!.frame, cluster.now())
  cluster.nodes[query!.to]!.tick(cluster.now())
  const [late] = cluster.sent.splice(0)
  cluster.run(10)
  cluster.verdicts.set(late!.from === 2 ? 3 : 2, 'suspect')
  const old = cluster.stored(1, 'k')!
  cluster.put(2, 'k', 'new', { w: 3 })
  cluster.stores[1]!.put(0, key('k'), old)
  const id = cluster.request(1, { type: 'get', key: text('k') })
  cluster.nodes[1]!.receive(idOf(late!.from), late!.frame, cluster.now())
  expect(valuesOf(cluster.resultOf(id))).toEqual(['new'])
})

test('a session read continues until it finds the write of its session', () => {
  const cluster = new SmallCluster()
  disagreeing(cluster)
  const written = cluster.get(2, 'k', { level: 'one' })
  const sessionContext = written.status === 'ok' ? written.context : undefined
  expect(valuesOf(cluster.get(1, 'k', { level: 'one' }))).toEqual(['old'])
  expect(valuesOf(cluster.get(1, 'k', { level: 'session', sessionContext }))).toEqual(['new'])
  cluster.link = () => false
  disagreeing(new SmallCluster())
  cluster.stores[1]!.remove(0, key('k'))
  expect(cluster.get(1, 'k', { level: 'session', sessionContext })).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})

test('a session read of many keys uses a context for each key', () => {
  const cluster = new SmallCluster()
  disagreeing(cluster)
  cluster.put(2, 'other', 'value')
  const written = cluster.get(2, 'k', { level: 'one' })
  const sessionContext = written.status === 'ok' ? written.context : undefined
  const many = (sessionContexts?: (Uint8Array | undefined)[]) => {
    const keys = ['other', 'k', 'never'].map(text)
    return cluster.resultOf(cluster.request(1, { type: 'getMany', level: 'session', keys, sessionContexts }))
  }
  const values = (result: Result) => (result.status === 'many' ? result.results.map((each) => valuesOf(each)[0]) : [])
  expect(values(many())).toEqual(['value', 'old', undefined])
  expect(values(many([undefined, sessionContext, new Uint8Array(0)]))).toEqual(['value', 'new', undefined])
  expect(many([sessionContext])).toMatchObject({ code: 'CASKADE_BAD_REQUEST' })
  expect(many([undefined, text('nonsense'), undefined])).toMatchObject({ code: 'CASKADE_BAD_REQUEST' })
})

test('a damaged record is never returned, and is replaced from the other owners', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'v')
  cluster.run(5)
  const actor = cluster.nodes[1]!.epoch.actor
  cluster.stores[1]!.corrupt(0, key('k'))
  expect(valuesOf(cluster.get(1, 'k'))).toEqual(['v'])
  cluster.run(5)
  expect(cluster.stored(1, 'k')).toEqual(cluster.stored(2, 'k'))
  // The node has a new actor id, so that it cannot reuse a dot that the damaged record may have contained.
  expect(cluster.nodes[1]!.epoch.actor).toBe(actor + 1)
})

test('a read does not return a record before it is durable', () => {
  const cluster = new SmallCluster()
  cluster.stores[2]!.slow = true
  cluster.put(1, 'k', 'v')
  cluster.verdicts.set(3, 'dead')
  cluster.link = (_, to) => to !== 3
  const id = cluster.request(1, { type: 'get', key: text('k') })
  cluster.run(10)
  expect(cluster.results.has(id)).toBe(false)
  cluster.stores[2]!.becomeDurable()
  cluster.run(5)
  expect(valuesOf(cluster.results.get(id))).toEqual(['v'])
})

test('during a move, a write needs a quorum of the old and of the new owners', () => {
  const cluster = new SmallCluster({ nodes: 5, replicas: [1, 2, 3] })
  cluster.adopt({
    ...cluster.topology,
    epoch: 2,
    moves: [{ partition: 0, to: [4, 5], phase: 'readOld' }],
    changedAt: [2],
  })
  // Two of the old replicas are unreachable.
  cluster.link = (from, to) => ![2, 3].includes(from) && ![2, 3].includes(to)
  const result = cluster.put(1, 'k', 'v')
  expect(result.status === 'error' && result.code).toBe('CASKADE_UNCERTAIN')
})

test('a node with an old topology is refused', () => {
  const cluster = new SmallCluster({ nodes: 4, replicas: [1, 2, 3] })
  cluster.put(1, 'k', 'old', { w: 3 })
  cluster.stores[4]!.put(0, key('k'), cluster.stored(1, 'k')!)
  // Member 1 does not get the new topology, and member 2 does not get the next write.
  cluster.verdicts.set(1, 'dead').set(2, 'dead')
  cluster.adopt({ ...cluster.topology, epoch: 2, claim: [[2, 3, 4]], changedAt: [2] }, [2, 3, 4])
  expect(cluster.put(4, 'k', 'new')).toMatchObject({ status: 'ok' })
  cluster.verdicts.delete(2)
  cluster.verdicts.set(3, 'suspect')
  const id = cluster.request(1, { type: 'get', key: text('k') })
  cluster.run(50)
  expect(valuesOf(cluster.results.get(id))).toEqual([])
  expect(cluster.results.has(id)).toBe(false)
  cluster.adopt(cluster.topology, [1])
  cluster.run(50)
  expect(valuesOf(cluster.results.get(id))).toEqual(['new'])
})

test('a request that is open when the owners change continues with the new ones', () => {
  const cluster = new SmallCluster({ nodes: 6, replicas: [1, 2, 3] })
  cluster.link = (from, to) => ![2, 3].includes(from) && ![2, 3].includes(to)
  const write = cluster.request(1, { type: 'put', key: text('k'), value: text('v') })
  cluster.run(20)
  expect(cluster.results.has(write)).toBe(false)
  cluster.adopt({ ...cluster.topology, epoch: 2, claim: [[1, 4, 5]], changedAt: [2] })
  cluster.run(20)
  expect(cluster.results.get(write)).toMatchObject({ status: 'ok' })
  expect(valuesOf(cluster.get(6, 'k'))).toEqual(['v'])
})
