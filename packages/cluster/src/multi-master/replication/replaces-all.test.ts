import { describe, expect, test } from 'vitest'
import { keyOf } from '../../testing/replica-rig.js'
import { SmallCluster, siblingsBucket, succeeded, text, valuesOf } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { contextOf } from '../record/context-format.js'
import { canReplaceAll } from './quorum.js'

const inSiblings = { bucket: 's' }
const replacing = { ...inSiblings, replacesAll: true }
const restored = (replaces: boolean, ...values: string[]) => ({
  restoredRecord: { values: values.map((value) => ({ value: text(value), expiresAt: 0 })), replaces },
})

describe.each([true, false])('with packsRequests %s', (packsRequests) => {
  /** Member 1 has missed the acknowledged value `old`, and gets no hint. */
  function clusterWithMissedWrite(): SmallCluster {
    const cluster = new SmallCluster({ config: { packsRequests, hintBytesMax: 0 } })
    cluster.isolate(1)
    succeeded(cluster.put(2, 'k', 'old', inSiblings))
    cluster.run(300)
    cluster.isolate()
    cluster.run(300)
    return cluster
  }

  const start = (cluster: SmallCluster, value: string) =>
    cluster.request(1, { type: 'put', key: text('k'), value: text(value), ...replacing })

  /** Lets a member mint a write whose context is the given record, and which no other member gets. */
  function overwriteAt(cluster: SmallCluster, member: number, record: Uint8Array): void {
    const { local } = cluster.nodes[member]!
    const write = { value: text('later'), tombstone: false, expiresAt: 0, requestHigh: 0, requestLow: 0 }
    const more = { endsAtMs: 0, w: 0, sloppy: false, ifVersion: -1, context: contextOf(keyOf('k'), record) }
    expect(local.mint(0, keyOf('k'), { ...write, ...more }, siblingsBucket, cluster.wallMs)).toBe(0)
  }

  /** Member 2 stores the first attempt of `new`, but its reply is lost. Member 3 is cut off. */
  function afterLostReply() {
    const cluster = clusterWithMissedWrite()
    cluster.link = (from, to) => from === 1 && to === 2
    const id = start(cluster, 'new')
    cluster.run(5)
    cluster.link = (from, to) => from !== 3 && to !== 3
    return { cluster, id }
  }

  test('the siblings of the minter are replaced in one round trip', () => {
    const cluster = new SmallCluster({ config: { packsRequests } })
    for (const value of ['a', 'b']) cluster.put(1, 'k', value, inSiblings)
    const beganAtMs = cluster.nowMs
    expect(valuesOf(succeeded(cluster.put(1, 'k', 'c', replacing)))).toEqual([])
    expect(cluster.nowMs - beganAtMs).toBe(2)
    expect(valuesOf(cluster.get(2, 'k', { ...inSiblings, level: 'all' }))).toEqual(['c'])
  })

  test.each([
    ['put', 1, undefined, ['new']],
    ['put', 3, undefined, ['new']],
    ['put', 1, { high: 1, low: 2 }, ['new']],
    ['delete', 1, undefined, []],
  ] as const)(
    'a %s through member %i replaces a sibling that the minter has missed',
    (type, member, requestId, values) => {
      const cluster = clusterWithMissedWrite()
      const request = { type, key: text('k'), value: text('new'), ...replacing, ...(requestId && { requestId }) }
      const { version } = succeeded(cluster.resultOf(cluster.request(member, request)))
      cluster.isolate(1)
      const read = cluster.get(2, 'k', inSiblings)
      expect(valuesOf(read)).toEqual(values)
      expect(read).toMatchObject({ version })
    },
  )

  test('a write without replacesAll keeps that sibling', () => {
    const cluster = clusterWithMissedWrite()
    cluster.put(1, 'k', 'new', inSiblings)
    expect(valuesOf(cluster.get(2, 'k', inSiblings))).toEqual(['new', 'old'])
  })

  test('a resent write still learns of the sibling', () => {
    const { cluster, id } = afterLostReply()
    succeeded(cluster.resultOf(id))
    cluster.isolate(2)
    expect(valuesOf(cluster.get(1, 'k', inSiblings))).toEqual(['new'])
  })

  test('the old value is gone from every quorum, even if one replica alone has replaced it and the write', () => {
    const { cluster, id } = afterLostReply()
    overwriteAt(cluster, 2, cluster.stored(2, 'k', 1)!)
    succeeded(cluster.resultOf(id))
    cluster.isolate(2)
    expect(valuesOf(cluster.get(1, 'k', inSiblings))).toEqual(['later'])
  })

  test('the write is uncertain if a replica has the old value beside a write that has seen the first attempt', () => {
    const { cluster, id } = afterLostReply()
    overwriteAt(cluster, 2, cluster.stored(1, 'k', 1)!)
    expect(cluster.resultOf(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
    expect(valuesOf(cluster.get(1, 'k', inSiblings))).toEqual(['later', 'old'])
  })

  test('a value that another write has replaced at the minter does not come back', () => {
    const cluster = clusterWithMissedWrite()
    const id = start(cluster, 'new')
    overwriteAt(cluster, 1, cluster.stored(1, 'k', 1)!)
    expect(cluster.resultOf(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
    expect(valuesOf(cluster.get(1, 'k', inSiblings))).toEqual(['later', 'old'])
  })

  test('a key that is written in every turn loses the sibling, and no write fails', () => {
    const cluster = clusterWithMissedWrite()
    const ids = Array.from({ length: 50 }, (_, i) => {
      cluster.run(1)
      return start(cluster, `v${i}`)
    })
    expect(cluster.results.get(ids[0]!)?.status).toBe('ok')
    for (const id of ids) succeeded(cluster.resultOf(id))
    expect(valuesOf(cluster.get(2, 'k', inSiblings))).toEqual(['v49'])
  })

  test('a replica whose disk may be an old copy does not confirm that no sibling is left', () => {
    const cluster = new SmallCluster({ config: { packsRequests } })
    let isChecking = true
    for (const member of [2, 3]) cluster.nodes[member]!.holdRequestsWhile(() => isChecking)
    const id = start(cluster, 'new')
    succeeded(cluster.put(1, 'other', 'v', inSiblings))
    cluster.run(100)
    expect(cluster.results.has(id)).toBe(false)
    isChecking = false
    succeeded(cluster.resultOf(id))
  })

  test('a restored value replaces a sibling that the minter has missed', () => {
    const cluster = clusterWithMissedWrite()
    succeeded(cluster.put(3, 'k', '', { ...replacing, ...restored(true, 'new') }))
    cluster.isolate(1)
    expect(valuesOf(cluster.get(2, 'k', inSiblings))).toEqual(['new'])
  })

  test('a restored value is not minted again above a write that has replaced it', () => {
    const cluster = clusterWithMissedWrite()
    const id = cluster.request(1, {
      type: 'put',
      key: text('k'),
      value: text(''),
      ...replacing,
      ...restored(true, 'new'),
    })
    overwriteAt(cluster, 1, cluster.stored(1, 'k', 1)!)
    expect(cluster.resultOf(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
    expect(valuesOf(cluster.get(1, 'k', inSiblings))).toEqual(['later', 'old'])
  })

  test('of many writes in flight, only the last is minted again', () => {
    const cluster = clusterWithMissedWrite()
    const ids = ['a', 'b', 'c', 'd'].map((value) => start(cluster, value))
    for (const id of ids) succeeded(cluster.resultOf(id))
    expect(valuesOf(cluster.get(2, 'k', inSiblings))).toEqual(['d'])
  })

  test('a smaller w does not shorten the wait for replicas that may have a sibling', () => {
    const cluster = clusterWithMissedWrite()
    succeeded(cluster.put(1, 'k', 'new', { ...replacing, w: 1 }))
    expect(valuesOf(cluster.get(1, 'k', { ...inSiblings, level: 'one' }))).toEqual(['new'])
    cluster.isolate(2, 3)
    expect(cluster.put(1, 'k', 'alone', { ...replacing, w: 1 })).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  })
})

test.each([
  { context: contextOf(keyOf('k'), recordOf('A1 | A1=x@1')) },
  { condition: { ifAbsent: true } },
  { conditional: { stampMs: 1, stampLogical: 0 } },
  restored(true, 'x', 'y'),
  restored(false, 'x'),
  { level: 'eventual' },
])('replacesAll is refused with %o', (more) => {
  expect(new SmallCluster().put(1, 'k', 'v', { ...replacing, ...more })).toMatchObject({
    code: 'CASKADE_BAD_REQUEST',
    message: expect.stringContaining('replacesAll needs a plain write'),
  })
})

test.each([
  [{ n: 3, w: 2 }, true],
  [{ n: 1, w: 1 }, true],
  [{ n: 4, w: 3 }, true],
  [{ n: 4, w: 2 }, false],
  [{ n: 3, w: 1 }, false],
])('canReplaceAll with %o is %s', (quorums, expected) => {
  expect(canReplaceAll({ ...siblingsBucket, ...quorums })).toBe(expected)
})
