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
