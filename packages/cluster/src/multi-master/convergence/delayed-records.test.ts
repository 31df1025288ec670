import { expect, test } from 'vitest'
import type { NodeConfig } from '../../port/node-config.js'
import type { KeyResult } from '../../port/result.js'
import {
  defaultBucket,
  idOf,
  SmallCluster,
  type SmallClusterOptions,
  text,
  valuesOf,
} from '../../testing/small-cluster.js'

/*
 * A record may be delayed, by the network or by a paused process, until its key has been deleted, anti-entropy has
 * confirmed the deletion everywhere, and all replicas have purged the tombstone. Such a late record must not resurrect
 * the value, whichever message carries it.
 */

const config: Partial<NodeConfig> = { repairIntervalMs: 500, tombstoneGraceMs: 50, hintBytesMax: 1 << 20 }
const cluster = (options: SmallClusterOptions = {}) =>
  new SmallCluster({ ...options, config: { ...config, ...options.config } })
const remove = (of: SmallCluster, through: number) =>
  of.resultOf(of.request(through, { type: 'delete', key: text('key') }))
const isGone = (of: SmallCluster, ...members: number[]) =>
  members.every((member) => of.stored(member, 'key') === undefined)
/** Removes the frames in flight between two members from the network. The returned function delivers them. */
const taken = (of: SmallCluster, from: number, to: number) => {
  const frames = of.sent.filter((each) => each.from === from && each.to === to)
  of.sent.splice(0, of.sent.length, ...of.sent.filter((each) => !frames.includes(each)))
  return () => {
    for (const { frame } of frames) of.nodes[to]!.receive(idOf(from), frame, of.now())
    of.nodes[to]!.tick(of.now())
    return frames.length
  }
}
const contextOf = (result: KeyResult): Uint8Array => {
  if (result.status === 'error') throw new Error(result.message)
  return result.context
}

test('a late write-back of a read', () => {
  const of = cluster({ nodes: 4, config: { hintBytesMax: 0 } })
  of.link = (from, to) => from !== 3 && to !== 3
  of.put(1, 'key', 'value')
  of.run(50)
  of.link = () => true
  // Read through member 4, which is not a replica, so that it sends a read repair to member 3, which has no record.
  const id = of.request(4, { type: 'get', key: text('key'), level: 'all', deadlineMs: of.nowMs + 100 })
  of.run(2)
  const late = taken(of, 4, 3)
  of.run(200)
  expect(of.results.has(id)).toBe(true)
  remove(of, 1)
  of.run(5000)
  expect(isGone(of, 1, 2, 3)).toBe(true)
  expect(late()).toBe(1)
  expect(isGone(of, 3)).toBe(true)
  expect(of.get(4, 'key', { level: 'all' }).status).toBe('notFound')
})

test('a late hint that is sent to other owners than its target', () => {
  for (const claim of [
    [4, 1, 2],
    [1, 2, 4],
  ]) {
    const of = cluster({ nodes: 4, config: { resendIntervalMs: 3000 } })
    of.request(1, { type: 'put', key: text('key'), value: text('value'), deadlineMs: of.nowMs + 10_000 })
    taken(of, 1, 3)
    of.run(3)
    expect(of.stored(3, 'key')).toBeUndefined()
    remove(of, 2)
    of.run(2500)
    expect(isGone(of, 1, 2, 3)).toBe(true)
    of.link = (_, to) => to !== 3
    of.run(1000)
    of.adopt({ ...of.topology, epoch: 2, claim: [claim], target: [claim], changedAt: [2] })
    of.run(3000)
    expect(isGone(of, ...claim), `handed to ${claim[0]}`).toBe(true)
    expect(of.get(2, 'key').status).toBe('notFound')
  }
})

test('a write whose acknowledgements are missing when the owners change', () => {
  const of = cluster({ nodes: 4, config: { resendIntervalMs: 8000 } })
  // No acknowledgement reaches member 1.
  of.link = (_, to) => to !== 1
  of.request(1, { type: 'put', key: text('key'), value: text('value'), deadlineMs: of.nowMs + 30_000 })
  of.run(20)
  of.link = () => true
  remove(of, 2)
  of.run(4000)
  expect(isGone(of, 1, 2, 3)).toBe(true)
  const claim = [[1, 2, 4]]
  of.adopt({ ...of.topology, epoch: 2, claim, target: claim, changedAt: [2] })
  of.run(2000)
  expect(isGone(of, 1, 2, 4)).toBe(true)
})

test('a late answer to an owner that pulls', () => {
  const of = cluster({ config: { hintBytesMax: 0, repairIntervalMs: 100, tombstoneGraceMs: 0 } })
  of.link = () => false
  of.put(1, 'key', 'value'.repeat(200), { level: 'one' })
  of.link = () => true
  // Start an extra anti-entropy exchange, so that the periodic ones can continue while its response is delayed.
  of.nodes[3]!.repair.pulls.pull(0, [{ n: 3, member: 1 }], 'repair', () => {})
  const listing = ({ from, to, frame }: { from: number; to: number; frame: Uint8Array }) =>
    from === 1 && to === 3 && frame.length > 1000
  for (let i = 0; i < 2000 && !of.sent.some(listing); i++) of.run(1)
  const late = taken(of, 1, 3)
  remove(of, 2)
  of.run(600)
  expect(isGone(of, 1, 2, 3)).toBe(true)
  expect(late()).toBe(1)
  expect(isGone(of, 3)).toBe(true)
})

test('a late copy that is newer than the last repair round is accepted', () => {
  const of = cluster({ nodes: 4, config: { hintBytesMax: 0 } })
  of.run(2000)
  of.link = (from, to) => from !== 3 && to !== 3
  of.put(1, 'key', 'value')
  of.run(20)
  of.link = () => true
  expect(valuesOf(of.get(4, 'key', { level: 'all' }))).toEqual(['value'])
  of.run(5)
  expect(of.stored(3, 'key')).toBeDefined()
})

test('an owner added by a larger n may lack records that were never deleted, and receives them', () => {
  const two = { ...defaultBucket, n: 2, r: 1, w: 2 }
  const of = cluster({ buckets: [two] })
  const sessionContext = contextOf(of.put(1, 'key', 'value', { level: 'session' }))
  of.run(3000)
  const grown = { ...two, n: 3, r: 2, change: { n: 3, r: 2, w: 2, ownersMin: 2, copiesMin: 2 } }
  of.adopt({ ...of.topology, epoch: 2, buckets: [grown], changedAt: [2] })
  expect(of.stored(3, 'key')).toBeUndefined()
  expect(valuesOf(of.get(3, 'key', { level: 'session', sessionContext }))).toEqual(['value'])
  of.run(5)
  expect(of.stored(3, 'key')).toBeDefined()
})

test('a late copy of a deleted value does not become a sibling of a new value', () => {
  const of = cluster({ nodes: 4, config: { hintBytesMax: 0 } })
  const key = { bucket: 's', key: text('key') }
  of.isolate(1)
  const context = contextOf(of.put(2, 'key', 'deleted', key))
  of.isolate()
  of.request(4, { type: 'get', ...key, level: 'all', deadlineMs: of.nowMs + 100 })
  of.run(2)
  const late = taken(of, 4, 1)
  of.resultOf(of.request(1, { type: 'delete', ...key, context }))
  of.run(5000)
  expect(of.stored(1, 'key', 1)).toBeUndefined()
  of.put(1, 'key', 'new', key)
  expect(late()).toBe(1)
  expect(valuesOf(of.get(4, 'key', { ...key, level: 'all' }))).toEqual(['new'])
})

test('a read that merges a deleted value with a new one does not write it back', () => {
  const of = cluster({ nodes: 4, config: { resendIntervalMs: 20_000 } })
  const key = { bucket: 's', key: text('key') }
  of.isolate(1)
  const context = contextOf(of.put(2, 'key', 'deleted', key))
  of.isolate()
  of.request(4, { type: 'get', ...key, level: 'all', deadlineMs: of.nowMs + 10_000 })
  const late = taken(of, 4, 1)
  of.run(5)
  of.resultOf(of.request(1, { type: 'delete', ...key, context }))
  of.run(5000)
  expect(of.stored(1, 'key', 1)).toBeUndefined()
  of.put(1, 'key', 'new', key)
  expect(late()).toBe(1)
  of.run(5)
  expect(valuesOf(of.get(4, 'key', { ...key, level: 'all' }))).toEqual(['new'])
})
