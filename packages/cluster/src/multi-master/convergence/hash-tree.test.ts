import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { singleRecord } from '../../testing/single-record.js'
import type { Sibling } from '../record/record-state.js'
import { leafOfKey, storedKey } from '../replication/stored-key.js'
import { childrenOf, HashTree, treeLevels } from './hash-tree.js'

const keyOf = (text: string) => storedKey(1, Buffer.from(text))

function hashOf(key: string, fields: Partial<Sibling>): number[] {
  const tree = new HashTree()
  tree.toggle(keyOf(key), singleRecord(fields))
  return tree.hashesOf(0, [0])
}

/** The records of a partition with a hash tree that is updated on each write. */
class Partition {
  readonly records = new Map<string, number>()
  readonly tree = new HashTree()

  write(key: string, record: number | undefined): this {
    for (const stampMs of [this.records.get(key), record])
      if (stampMs !== undefined) this.tree.toggle(keyOf(key), singleRecord({ stampMs }))
    if (record === undefined) this.records.delete(key)
    else this.records.set(key, record)
    return this
  }
}

/** Finds the differing hash tree leaves as two replicas would, and counts the hashes they exchange. */
function compare(a: HashTree, b: HashTree): { leaves: number[]; hashes: number } {
  let hashes = 0
  let nodes = [0]
  for (let level = 0; ; level++) {
    const theirs = b.hashesOf(level, nodes)
    hashes += nodes.length
    nodes = a.differing(level, nodes, theirs)
    if (level === treeLevels || nodes.length === 0) return { leaves: nodes, hashes }
    nodes = childrenOf(nodes)
  }
}

const writes = fc.array(fc.tuple(fc.nat(30).map(String), fc.option(fc.nat(3), { nil: undefined, freq: 3 })), {
  maxLength: 60,
})

describe('hash tree', () => {
  test('a tree updated on each write equals one built from the present records, in any order', async () => {
    await fc.assert(
      fc.property(writes, (all) => {
        const kept = new Partition()
        for (const [key, record] of all) kept.write(key, record)
        const fresh = new Partition()
        for (const [key, record] of [...kept.records].reverse()) fresh.write(key, record)
        expect(compare(kept.tree, fresh.tree).leaves).toEqual([])
      }),
    )
  })

  test('a comparison finds exactly the leaves with differences', async () => {
    await fc.assert(
      fc.property(writes, writes, (ours, theirs) => {
        const a = new Partition()
        const b = new Partition()
        for (const [key, record] of ours) a.write(key, record)
        for (const [key, record] of theirs) b.write(key, record)
        const keys = new Set([...a.records.keys(), ...b.records.keys()])
        const expected = [...keys]
          .filter((key) => a.records.get(key) !== b.records.get(key))
          .map((key) => leafOfKey(keyOf(key)))
        expect(compare(a.tree, b.tree).leaves).toEqual([...new Set(expected)].sort((x, y) => x - y))
      }),
    )
  })

  test('the cost of a comparison grows with the differences, not with the keys', () => {
    const a = new Partition()
    const b = new Partition()
    for (let i = 0; i < 20_000; i++) {
      a.write(`key ${i}`, 1)
      b.write(`key ${i}`, 1)
    }
    expect(compare(a.tree, b.tree)).toEqual({ leaves: [], hashes: 1 })
    for (let differences = 1; differences <= 8; differences++) {
      b.write(`key ${differences}`, 2)
      const { leaves, hashes } = compare(a.tree, b.tree)
      expect(leaves.length).toBe(differences)
      expect(hashes).toBeLessThanOrEqual(1 + differences * treeLevels * 16)
    }
  })

  test('keys are spread evenly over the leaves, also numbered ones', () => {
    const counts = new Uint32Array(4096)
    for (let i = 0; i < 100 * counts.length; i++) counts[leafOfKey(keyOf(`user:${i}`))]!++
    // Each hash tree leaf is expected to get 100 keys. The limits are six standard deviations away.
    expect(Math.min(...counts)).toBeGreaterThan(40)
    expect(Math.max(...counts)).toBeLessThan(160)
  })
})

describe('record hash', () => {
  test('golden: replicas of different releases must agree', () => {
    expect([leafOfKey(keyOf('key')), ...hashOf('key', {})].join()).toBe('3035,251253212,3537197164')
  })

  test('another key, dot, stamp or length changes both halves', () => {
    const seenHigh = new Set<number>()
    const seenLow = new Set<number>()
    let count = 0
    for (let i = 2; i < 40; i++)
      for (const fields of [{ counter: i }, { stampMs: i }, { stampLogical: i }, { value: new Uint8Array(i) }])
        for (const key of ['', 'a', 'b', 'ab', 'a\0', '\0\0\0\0\0']) {
          const [high, low] = hashOf(key, fields)
          seenHigh.add(high!)
          seenLow.add(low!)
          count++
        }
    expect([seenHigh.size, seenLow.size]).toEqual([count, count])
  })
})
