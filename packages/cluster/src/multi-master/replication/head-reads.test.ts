import { describe, expect, test } from 'vitest'
import type { Bucket } from '../../port/topology.js'
import {
  defaultBucket,
  SmallCluster,
  type SmallClusterOptions,
  siblingsBucket,
  succeeded,
  text,
  valuesOf,
} from '../../testing/small-cluster.js'
import { storedKey } from './stored-key.js'

const long = (letter: string) => letter.repeat(10_000)
const head = { isHeadOnly: true }

/** Returns the result of a request, and how many long values the nodes have sent until then. */
function measured(cluster: SmallCluster, member: number, request: { type: 'get' | 'put'; value?: Uint8Array }) {
  const id = cluster.request(member, { key: text('k'), ...request })
  let bytes = 0
  for (; !cluster.results.has(id); cluster.run(1)) for (const { frame } of cluster.sent) bytes += frame.length
  return { result: cluster.results.get(id)!, sentValues: Math.floor(bytes / 10_000) }
}

function read(cluster: SmallCluster, member: number, more: object = {}): [string[], number] {
  const { result, sentValues } = measured(cluster, member, { type: 'get', ...head, ...more })
  return [valuesOf(result), sentValues]
}

describe.each([true, false])('with packsRequests %s', (packsRequests) => {
  function written(options: SmallClusterOptions = {}): SmallCluster {
    const cluster = new SmallCluster({ nodes: 4, config: { packsRequests }, ...options })
    cluster.put(1, 'k', long('a'), { expiresAt: 4e12 })
    cluster.run(300)
    return cluster
  }

  /** Writes a newer value, which member 1 then loses. */
  function outdate(cluster: SmallCluster, value: string): Uint8Array {
    const old = cluster.stored(1, 'k')!
    cluster.put(1, 'k', value)
    cluster.run(300)
    cluster.stores[1]!.put(0, storedKey(0, text('k')), old)
    cluster.start(1)
    return cluster.stored(2, 'k')!
  }

  test.each<[string, number, object]>([
    ['a replica', 1, {}],
    ['another node', 4, {}],
    ['a read of all replicas', 2, { level: 'all' }],
    ['a read for an update', 2, { isForUpdate: true }],
  ])('%s gets all of a result but its value, which is not sent', (_, member, more) => {
    const cluster = written()
    const { version, context, values } = succeeded(cluster.get(member, 'k'))
    const { result, sentValues } = measured(cluster, member, { type: 'get', ...head, ...more })
    expect([result, sentValues]).toMatchObject([{ version, context }, 0])
    expect(succeeded(result).values.map((each) => ({ ...each, value: [...each.value] }))).toEqual([
      { ...values[0], value: [97] },
    ])
    expect(cluster.nodes[member]!.gets.repairs).toBe(0)
  })

  test('siblings are shortened too', () => {
    const cluster = written()
    for (const letter of 'xy') cluster.put(1, 'k', long(letter), { bucket: 's' })
    cluster.run(300)
    expect([1, 4].map((member) => read(cluster, member, { bucket: 's' }))).toEqual(Array(2).fill([['y', 'x'], 0]))
  })

  test('a head-only read and an ordinary one in the same turn each get their own', () => {
    const cluster = written()
    const ids = [head, {}, head].map((more, i) => {
      const request = { type: 'get', id: 100 + i, bucket: 'b', key: text('k'), deadlineMs: 9000, ...more } as const
      cluster.nodes[4]!.request(request, cluster.now())
      return request.id
    })
    expect(ids.flatMap((id) => valuesOf(cluster.resultOf(id)))).toEqual(['a', long('a'), 'a'])
  })

  test('whole values travel until the upgrade is finished', () => {
    const cluster = written()
    cluster.topology = { ...cluster.topology, protocol: 11 }
    for (const member of [1, 2, 3, 4]) cluster.start(member)
    expect(read(cluster, 4)).toEqual([['a'], 2])
  })

  test.each([long('b'), 'b', 'bb'])('replicas that differ are repaired with the whole value %#', (value) => {
    const cluster = written()
    const newer = outdate(cluster, value)
    expect(read(cluster, 1)[0]).toEqual([value === 'bb' ? 'bb' : 'b'])
    expect([1, 2, 3].map((member) => cluster.stored(member, 'k'))).toEqual([newer, newer, newer])
    expect(cluster.events.filter((each) => each.includes('corrupt'))).toEqual([])
  })

  test('a replica without the record gets the whole value', () => {
    const cluster = written()
    cluster.stores[1]!.remove(0, storedKey(0, text('k')))
    cluster.start(1)
    expect(read(cluster, 1)[0]).toEqual(['a'])
    expect(cluster.stored(1, 'k')).toEqual(cluster.stored(2, 'k'))
  })

  test('concurrent siblings are merged with their whole values', () => {
    const cluster = written({ config: { packsRequests, hintBytesMax: 0 } })
    for (const member of [1, 2]) {
      cluster.isolate(...[1, 2, 3].filter((each) => each !== member))
      cluster.put(member, 'k', long(`${member}`), { bucket: 's', w: 1 })
      cluster.run(300)
    }
    cluster.isolate()
    expect(read(cluster, 1, { bucket: 's', level: 'all' })[0]).toEqual(['2', '1'])
    cluster.run(5)
    expect(valuesOf(cluster.get(3, 'k', { bucket: 's', level: 'one' }))).toEqual([long('2'), long('1')])
  })

  test('a merge function gets whole values', () => {
    const merged: Bucket = { ...siblingsBucket, resolution: { rule: 'merge', name: 'm', siblingsMax: 4 } }
    const cluster = written({ buckets: [defaultBucket, merged] })
    cluster.put(1, 'k', long('x'), { bucket: 's' })
    cluster.run(300)
    expect(read(cluster, 4, { bucket: 's' })).toEqual([[long('x')], 2])
  })

  test('a minter that reads first fetches no value, and a retry keeps the whole one', () => {
    const cluster = written()
    const requestId = { high: 1, low: 2 }
    cluster.put(1, 'k', long('b'), { requestId })
    cluster.run(300)
    const stored = cluster.stored(2, 'k')
    cluster.verdicts.set(1, 'suspect')
    expect(cluster.put(2, 'k', long('b'), { requestId }).status).toBe('ok')
    expect([cluster.stored(2, 'k'), cluster.stored(3, 'k')]).toEqual([stored, stored])
    cluster.run(300)
    const { result, sentValues } = measured(cluster, 2, { type: 'put', value: text('c') })
    expect([result.status, sentValues, valuesOf(cluster.get(3, 'k')), cluster.events]).toEqual(['ok', 0, ['c'], []])
  })
})
