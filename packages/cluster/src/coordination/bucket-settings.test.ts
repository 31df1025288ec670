import assert from 'node:assert'
import { describe, expect, test } from 'vitest'
import type { Bucket, Quorums, Topology } from '../port/topology.js'
import { bucketOf, digits, hexId, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { alterBucket, originOf } from './bucket-settings.js'
import { bucketLosses, withMovesFinished } from './forced-claim.js'
import { changeTopology, type TopologyChange } from './topology-change.js'
import { decodeTopology, encodeTopology } from './topology-format.js'

const quorums = (text: string): Quorums => {
  const [n, r, w] = digits(text) as [number, number, number]
  return { n, r, w }
}
const bucket = (text: string, fields: Partial<Bucket> = {}): Bucket => ({
  ...bucketOf(0, 0, 0, fields),
  ...quorums(text),
})
const alter = (text: string, name = 'b'): TopologyChange => ({ type: 'alterBucket', name, options: quorums(text) })
const factor = (replicas: number, raisesBuckets = false): TopologyChange => ({
  type: 'setSettings',
  settings: { replicas },
  raisesBuckets,
})
const five = (fields: Sketch): Topology =>
  sketch({ rows: ['1:12345'], voters: '12345', settings: { replicas: 5, movesMax: 9 }, ...fields })

const after = (topology: Topology, ...changes: TopologyChange[]): Topology =>
  changes.reduce((each, change) => {
    const outcome = changeTopology(each, change, hexId(each.epoch))
    if (outcome.status !== 'changed') throw new Error(JSON.stringify(outcome))
    return decodeTopology(encodeTopology(outcome.topology))
  }, topology)

/** Each bucket as NRW, or during a change as IN FORCE>REQUESTED, then ownersMin and copiesMin, then <EARLIER. */
const described = ({ buckets }: Topology): string =>
  buckets
    .map(({ change, ...inForce }) => {
      const text = ({ n, r, w }: Quorums): string => `${n}${r}${w}`
      if (change === undefined) return text(inForce)
      return `${text(inForce)}>${text(change)} ${change.ownersMin}${change.copiesMin}${change.from ? `<${text(change.from)}` : ''}`
    })
    .join(', ')

/** A change as releases before 0.5.0 have stored it. */
function withoutOrigin(topology: Topology): Topology {
  const [changing] = topology.buckets as [Bucket]
  const { from: _, ...change } = changing.change!
  return { ...topology, buckets: [{ ...changing, change }] }
}

describe('taking back a change of a bucket', () => {
  test.each<[string, string, string]>([
    ['322', '533', '544>533 32<322'],
    ['322', '533 322', '322'],
    ['533', '322 533', '533'],
    ['111', '533 313 111', '111'],
    ['332', '331 332', '332'],
    ['322', '533 331', '554>331 32<322'],
    ['542', '322 533 322', '544>322 32<542'],
    ['311', '322', '322>322 31<311'],
    ['311', '533 311', '311'],
    ['322', '311', '322>311 32<322'],
    ['511', '311', '533>311 31<511'],
  ])('the bucket %s after the requests %s is %s', (first, requests, expected) => {
    const result = after(five({ buckets: [bucket(first)] }), ...requests.split(' ').map((each) => alter(each)))
    expect([described(result), result.moves.length]).toEqual([expected, Number(expected.includes('>'))])
    expect(result.changedAt).toEqual([result.epoch])
  })

  test.each([
    ['322', '533', '322', '544>322 32'],
    ['322', '313', '322', '322'],
    ['313', '331', '313', '313'],
    ['322', '313', '332', '333>332 32'],
  ])(
    'a stored change from %s to %s without the earlier values, after the request %s, is %s',
    (first, second, third, expected) => {
      const result = after(withoutOrigin(after(five({ buckets: [bucket(first)] }), alter(second))), alter(third))
      expect([described(result), result.moves.length]).toEqual([expected, Number(expected.includes('>'))])
    },
  )

  test('every interim quorum contains an earlier one, after any two requests', () => {
    const all = [1, 2, 3, 4, 5].flatMap((n) =>
      Array.from({ length: n * n }, (_, i) => ({ n, r: 1 + (i % n), w: 1 + Math.floor(i / n) })).filter(
        ({ r, w }) => r + w > n,
      ),
    )
    const empty = five({})
    let checked = 0
    for (const first of all)
      for (const second of all)
        for (const third of all) {
          const topology = { ...empty, buckets: [{ ...bucket('111'), ...first }] }
          const [result] = alterBucket(alterBucket(topology, 'b', second), 'b', third).buckets as [Bucket]
          assert.deepEqual(originOf(result), third === first ? undefined : first)
          assert(
            result.n >= first.n && result.n - result.r <= first.n - first.r && result.n - result.w <= first.n - first.w,
          )
          checked++
        }
    expect(checked).toBe(35 ** 3)
  })

  test('moves to other replicas go on, and so do all moves while another bucket changes', () => {
    const buckets = [bucket('322'), bucket('111', { name: 'c', number: 2 })]
    const topology = sketch({ buckets, rows: ['1:123', '1:123'], target: ['123', '124'] })
    expect(after(topology, alter('313'), alter('322')).moves).toEqual([moveOf('124', 'readOld', 1)])
    const both = after(topology, alter('313'), alter('322', 'c'), alter('322'))
    expect([described(both), both.moves.length]).toEqual(['322, 333>322 11<111', 2])
  })

  test('an empty request restarts the moves of a change that has lost them', () => {
    const changing = withoutOrigin(after(five({ buckets: [bucket('322')] }), alter('533')))
    const restarted = after({ ...changing, moves: [] }, { type: 'alterBucket', name: 'b', options: {} })
    expect([described(restarted), restarted.moves]).toEqual(['544>533 32', changing.moves])
  })

  test('the earlier values follow the requested ones in the encoded topology', () => {
    const bytes = encodeTopology(after(five({ buckets: [bucket('322')] }), alter('533')))
    expect(Buffer.from(bytes).toString('hex')).toContain(
      '010062 0100 050404 02 0503030302 030202 00'.replaceAll(' ', ''),
    )
  })
})

describe('the replication factor and the buckets', () => {
  const three = (...buckets: Bucket[]): Topology => sketch({ buckets })
  test.each([
    ['322', '533'],
    ['111', '533'],
    ['222', '533'],
    ['313', '515'],
    ['331', '551'],
    ['323', '533'],
    ['212', '515'],
    ['311', '511'],
    ['312', '512'],
  ])('raising the buckets to 5 replicas turns %s into %s', (before, expected) => {
    expect(after(three(bucket(before)), factor(5, true)).buckets[0]!.change).toMatchObject(quorums(expected))
  })

  test('a raise of the factor alone keeps the replicas of the buckets, and needs no move', () => {
    const { claim, target, moves, buckets } = after(three(bucket('322')), factor(5))
    expect([claim[0]!.slice(0, 3), claim, moves, buckets]).toEqual([[1, 2, 3], target, [], [bucket('322')]])
  })

  test('deleted buckets are not raised, and one that is being lowered returns to its values', () => {
    const topology = five({ buckets: [bucket('542'), bucket('322', { name: '7', number: 2 })] })
    expect(described(after(topology, alter('322'), factor(5, true)))).toBe('542, 322')
  })

  test('going back to the earlier factor takes back the raise of the buckets', () => {
    const result = after(three(bucket('322')), factor(5, true), factor(3))
    expect([described(result), result.moves, result.claim, result.target]).toEqual([
      '322',
      [],
      [[1, 2, 3]],
      [[1, 2, 3]],
    ])
  })
})

describe('give-up', () => {
  const giveUp = (lost: string): TopologyChange => ({ type: 'giveUp', members: digits(lost), copies: [] })
  const topologyOf = (buckets: string, fields: Sketch = {}): Topology =>
    five({
      rows: [],
      claim: ['12345', '34512'],
      buckets: buckets.split(' ').map((each, i) => bucket(each, { name: `b${i}`, number: i + 1 })),
      ...fields,
    })

  test.each([
    ['a bucket that keeps its quorums', '322', '1', '12345 34512', '322', '-'],
    ['two of five under majorities', '533', '12', '12345 34512', '533', '-'],
    ['two of the first three', '322', '12', '345 453', '332>322 11', 'writes 0'],
    ['all of the first three', '322', '123', '45 45', '322', 'all 0'],
    ['the only replica', '111', '1', '2345 34512', '111', 'all 0'],
    ['one of three, which all writes need', '313', '1', '2345 3452', '333>313 21', '-'],
    ['one of three, which a write may be on alone', '331', '1', '2345 3452', '331>331 21', 'writes 0'],
    ['a write quorum of five', '542', '12', '345 345', '542', 'writes 0,1'],
    [
      'a second bucket, in a partition that only the first forces',
      '111 322',
      '1',
      '2345 3452',
      '111, 332>322 21',
      'all 0; -',
    ],
  ])('%s', (_, buckets, lost, claim, expected, losses) => {
    const topology = topologyOf(buckets)
    const result = after(topology, giveUp(lost))
    expect([result.claim.map((each) => each.join('')).join(' '), described(result)]).toEqual([claim, expected])
    expect(result.moves.length).toBe(expected.includes('>') ? 2 : 0)
    const reported = bucketLosses(topology, digits(lost)).map(({ mayLoseWrites, withoutCopy }) =>
      mayLoseWrites.length > 0 ? `writes ${mayLoseWrites}` : withoutCopy.length > 0 ? `all ${withoutCopy}` : '-',
    )
    expect(reported.join('; ')).toBe(losses)
  })

  test('a deleted bucket forces nothing and is not reported', () => {
    const topology = topologyOf('322', { buckets: [bucket('322', { name: '7' })] })
    expect([after(topology, giveUp('12')).claim[0], bucketLosses(topology, [1, 2])]).toEqual([digits('12345'), []])
  })

  test('a bucket whose n is being raised goes on with all its moves, and can no longer be taken back', () => {
    const raising = after(topologyOf('322'), alter('533', 'b0'))
    const result = after(raising, giveUp('12'))
    expect([described(result), result.moves.length]).toEqual(['554>533 11', 2])
    expect(bucketLosses(raising, [1, 2])).toEqual([{ name: 'b0', mayLoseWrites: [0], withoutCopy: [] }])
  })

  test('a partition continues from the new replicas of a move if only they have all writes', () => {
    const moving = (phase: 'readOld' | 'readNew'): Topology =>
      topologyOf('111', { claim: ['12345'], moves: [moveOf('23451', phase)] })
    expect(bucketLosses(moving('readOld'), [1])[0]!.withoutCopy).toEqual([0])
    expect(bucketLosses(moving('readNew'), [1])[0]!.withoutCopy).toEqual([])
    expect(after(moving('readNew'), giveUp('1'))).toMatchObject({ claim: [digits('23451')], moves: [] })
    expect(bucketLosses(moving('readNew'), [2])[0]!.withoutCopy).toEqual([])
    expect(bucketLosses(withMovesFinished(moving('readNew')), [2])[0]!.withoutCopy).toEqual([0])
    expect(withMovesFinished(moving('readOld'))).toEqual(moving('readOld'))
  })
})
