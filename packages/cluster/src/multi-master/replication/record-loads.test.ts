import { expect, test } from 'vitest'
import { SmallCluster, text, valuesOf } from '../../testing/small-cluster.js'

/** Makes these members load every record from disk. The returned function completes the pending loads. */
function coldDisks(of: SmallCluster, ...members: number[]): () => void {
  const ends: (() => void)[] = []
  for (const member of members) of.stores[member]!.loadLater = (end) => ends.push(end)
  return () => {
    for (const end of ends.splice(0)) end()
  }
}

test.each([1, 2, 4])('no owner blocks on its disk for a request through member %i', (through) => {
  const of = new SmallCluster({ nodes: 4 })
  of.put(1, 'read', 'old', { level: 'all' })
  const endLoads = coldDisks(of, 1, 2, 3)
  const read = of.request(through, { type: 'get', key: text('read'), level: 'all' })
  const write = of.request(through, { type: 'put', key: text('written'), value: text('new'), level: 'all' })
  of.run(20)
  expect([of.results.has(read), of.results.has(write)]).toEqual([false, false])
  for (let i = 0; i < 20; i++) {
    endLoads()
    of.run(1)
  }
  expect(valuesOf(of.results.get(read))).toEqual(['old'])
  expect(of.results.get(write)?.status).toBe('ok')
  expect(valuesOf(of.get(through, 'written', { level: 'all' }))).toEqual(['new'])
  expect([1, 2, 3].map((member) => of.stores[member]!.blockingReads)).toEqual([0, 0, 0])
})

test('writes of one key keep their order, also if one arrives just after the load', () => {
  const of = new SmallCluster()
  const endLoads = coldDisks(of, 1)
  const put = (value: string) => of.request(1, { type: 'put', key: text('key'), value: text(value) })
  put('first')
  put('second')
  endLoads()
  of.resultOf(put('third'))
  expect(valuesOf(of.get(2, 'key'))).toEqual(['third'])
})

test('a disk that hangs delays no read, and its writes fail at their deadline without effect', () => {
  const of = new SmallCluster({ nodes: 4 })
  of.put(1, 'key', 'old', { level: 'all' })
  const endLoads = coldDisks(of, 1)
  expect(valuesOf(of.get(1, 'key'))).toEqual(['old'])
  expect(of.put(1, 'key', 'own')).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  expect(of.put(4, 'key', 'forwarded').status).toBe('error')
  of.run(10)
  endLoads()
  of.run(10)
  expect(valuesOf(of.get(1, 'key', { level: 'all' }))).toEqual(['old'])
})

/** Throttles the member's store. The returned function ends the pause. */
function throttle(of: SmallCluster, member: number): () => void {
  of.stores[member]!.isThrottled = () => true
  return () => {
    of.stores[member]!.isThrottled = () => false
  }
}

test('a throttled replica serves reads, and stores the writes of other nodes after its pause', () => {
  const of = new SmallCluster()
  of.put(1, 'read', 'old', { level: 'all' })
  const endPause = throttle(of, 3)
  const { ticket } = of.stores[3]!
  const write = of.request(1, { type: 'put', key: text('key'), value: text('new'), level: 'all' })
  expect(valuesOf(of.get(1, 'read', { level: 'all' }))).toEqual(['old'])
  of.run(20)
  expect([of.results.has(write), of.stores[3]!.ticket]).toEqual([false, ticket])
  endPause()
  of.run(5)
  expect(of.results.get(write)?.status).toBe('ok')
})

test('throttled replicas mint forwarded writes after their pause, in order', () => {
  const of = new SmallCluster({ nodes: 4 })
  const ends = [1, 2, 3].map((member) => throttle(of, member))
  const tickets = () => [1, 2, 3].map((member) => of.stores[member]!.ticket)
  const before = tickets()
  const writes = ['first', 'second'].map((value) =>
    of.request(4, { type: 'put', key: text('key'), value: text(value) }),
  )
  of.run(10)
  expect(tickets()).toEqual(before)
  for (const end of ends) end()
  of.resultOf(writes[1]!)
  expect(valuesOf(of.get(4, 'key'))).toEqual(['second'])
})

test('a throttled replica lets 8 MiB of writes wait, and gets the others as hints', () => {
  const of = new SmallCluster()
  const endPause = throttle(of, 3)
  const { ticket } = of.stores[3]!
  const keys = [...'abcdefghijklmnop']
  for (const key of keys) of.put(1, key, 'x'.repeat(600 << 10))
  endPause()
  of.run(2)
  // Each write stores a record and its key entry.
  expect(of.stores[3]!.ticket - ticket).toBe(2 * 14)
  of.run(5000)
  for (const key of keys) expect(valuesOf(of.get(3, key, { level: 'one' }))).toHaveLength(1)
})

test('the writes of clients and of other nodes all get their turn while the store is throttled', () => {
  const of = new SmallCluster()
  const store = of.stores[3]!
  let throttledFrom = store.ticket
  store.isThrottled = () => store.ticket >= throttledFrom
  const put = (through: number, key: string) => {
    const id = of.request(through, { type: 'put', key: text(key), value: text('new'), level: 'all' })
    of.run(5)
    return id
  }
  const { ticket } = store
  const writes = [put(3, 'own'), put(1, 'remote'), put(3, 'own too')]
  expect(store.ticket).toBe(ticket)
  for (let pauses = 0; pauses < 8; pauses++) {
    throttledFrom = store.ticket + 1
    put(3, `later ${pauses}`)
  }
  expect(writes.map((id) => of.results.get(id)?.status)).toEqual(['ok', 'ok', 'ok'])
})
