import { expect, test } from 'vitest'
import type { NodeConfig } from '../../port/node-config.js'
import type { KeyResult } from '../../port/result.js'
import { SmallCluster, type SmallClusterOptions, text, valuesOf } from '../../testing/small-cluster.js'
import { joinContexts } from '../record/context-format.js'
import { storedKey } from '../replication/stored-key.js'

const config: Partial<NodeConfig> = { repairIntervalMs: 500, tombstoneGraceMs: 300, hintBytesMax: 0 }
const cluster = (options: SmallClusterOptions = {}) =>
  new SmallCluster({ ...options, config: { ...config, ...options.config } })

const records = (of: SmallCluster, member: number) => of.stores[member]!.scan(0, undefined, 10_000)
const stored = (of: SmallCluster, key: string, bucket = 0) => [1, 2, 3].map((member) => of.stored(member, key, bucket))
const isSame = (of: SmallCluster, key: string) => {
  const [first, ...rest] = stored(of, key)
  return first !== undefined && rest.every((each) => each !== undefined && Buffer.compare(each, first) === 0)
}
/** Runs `happens` while member 3 is unreachable. */
function without3(of: SmallCluster, happens: () => void): void {
  of.link = (from, to) => from !== 3 && to !== 3
  happens()
  of.run(700)
  of.link = () => true
}
const pulledBytes = (of: SmallCluster) => of.nodes.reduce((sum, node) => sum + node.repair.pulls.bytes, 0)

test('an owner receives what it missed, without a read', () => {
  const of = cluster()
  without3(of, () => {
    for (let i = 0; i < 50; i++) of.put(1, `key${i}`, `value${i}`)
  })
  expect(records(of, 3)).toHaveLength(0)
  of.run(1500)
  expect(records(of, 3)).toHaveLength(50)
  for (let i = 0; i < 50; i++) expect(isSame(of, `key${i}`)).toBe(true)
})

test('differences on both sides are merged, not overwritten', () => {
  const of = cluster()
  of.put(1, 'key', 'first', { bucket: 's', level: 'all' })
  of.link = () => false
  for (const member of [1, 2, 3])
    of.request(member, {
      type: 'put',
      bucket: 's',
      level: 'eventual',
      w: 1,
      key: text('key'),
      value: text(`by ${member}`),
    })
  of.run(1500)
  of.link = () => true
  of.run(1500)
  const [one, two, three] = stored(of, 'key', 1)
  expect(Buffer.compare(one!, two!)).toBe(0)
  expect(Buffer.compare(one!, three!)).toBe(0)
  expect(valuesOf(of.get(1, 'key', { bucket: 's', level: 'one' })).sort()).toEqual(['by 1', 'by 2', 'by 3', 'first'])
})

test('the cost of repair grows with the differences, not with the records', () => {
  const of = cluster()
  for (let i = 0; i < 1000; i++) of.put(1, `key${i}`, 'v'.repeat(200), { level: 'all' })
  of.run(2000)
  const before = pulledBytes(of)
  of.run(5000)
  const quiet = pulledBytes(of) - before
  const passes = () => of.nodes.reduce((sum, node) => sum + node.repair.pulls.passes, 0)
  expect(passes()).toBeGreaterThan(30)
  expect(quiet / 60).toBeLessThan(100)
  without3(of, () => of.put(1, 'key7', 'changed'))
  const again = pulledBytes(of)
  for (const member of [1, 2, 3]) of.stores[member]!.scanned = 0
  of.run(1500)
  expect(isSame(of, 'key7')).toBe(true)
  expect(pulledBytes(of) - again).toBeLessThan(20_000)
  expect(of.stores.reduce((sum, { scanned }) => sum + scanned, 0)).toBeLessThan(20)
})

test('repair completes despite lost messages and restarts', () => {
  const of = cluster()
  without3(of, () => {
    for (let i = 0; i < 300; i++) of.put(1, `key${i}`, 'value')
  })
  let frame = 0
  of.link = () => frame++ % 3 !== 0
  of.run(800)
  of.crash(3)
  of.crash(1)
  of.run(6000)
  expect(records(of, 3)).toHaveLength(300)
})

test('repair rounds complete, and their results are durable', () => {
  const of = cluster()
  of.put(1, 'key', 'value')
  of.run(2000)
  for (const member of [1, 2, 3]) {
    const repairedMs = of.nodes[member]!.local.watermarks.repairedMs[0]!
    expect(repairedMs).toBeGreaterThan(1_700_000_000_000)
    of.crash(member)
    expect(of.nodes[member]!.local.watermarks.repairedMs[0]).toBeGreaterThanOrEqual(repairedMs)
  }
})

test('a tombstone is collected when all owners have it, and the value does not come back', () => {
  const of = cluster()
  of.put(1, 'key', 'value', { level: 'all' })
  without3(of, () => of.resultOf(of.request(1, { type: 'delete', key: text('key') })))
  of.run(5000)
  expect([1, 2, 3].map((member) => records(of, member).length)).toEqual([0, 0, 0])
  expect(of.get(2, 'key', { level: 'all' }).status).toBe('notFound')
})

test('no tombstone is collected while any member is away', () => {
  for (const away of [3, 4]) {
    const of = cluster({ nodes: 4 })
    of.put(1, 'key', 'value', { level: 'all' })
    of.link = (from, to) => from !== away && to !== away
    of.resultOf(of.request(1, { type: 'delete', key: text('key') }))
    of.run(5000)
    expect(records(of, 1)).toHaveLength(1)
    of.link = () => true
    of.run(12_000)
    expect(records(of, 1)).toHaveLength(0)
  }
})

test('no tombstone is collected while a member has a hint for the partition', () => {
  const of = cluster({ nodes: 4, config: { hintBytesMax: 1 << 20, hintReplayBytesPerSecond: 0 } })
  of.put(1, 'other', 'value', { level: 'all' })
  without3(of, () => of.put(1, 'key', 'value'))
  of.resultOf(of.request(1, { type: 'delete', key: text('key'), level: 'all' }))
  of.run(5000)
  expect(of.nodes[1]!.hints.targets.size).toBe(1)
  expect(of.stored(3, 'key')).toBeDefined()
})

test('expired records are collected like deleted ones', () => {
  const of = cluster()
  of.put(1, 'key', 'value', { expiresAt: of.wallMs + 1000 })
  of.put(1, 'stays', 'value', { expiresAt: of.wallMs + 1_000_000 })
  of.run(5000)
  expect([1, 2, 3].map((member) => records(of, member).length)).toEqual([1, 1, 1])
})

test('a round scans only the leaves that have something to collect', () => {
  const of = cluster()
  const scannedIn = (ms: number) => {
    const before = of.stores[1]!.scanned
    of.run(ms)
    return of.stores[1]!.scanned - before
  }
  for (let i = 0; i < 1000; i++) of.put(1, `key${i}`, 'value', { level: 'all', expiresAt: of.wallMs + 1_000_000 })
  of.put(1, 'soon', 'value', { bucket: 's', level: 'all', expiresAt: of.wallMs + 6000 })
  of.run(2000)
  expect(scannedIn(3000)).toBe(0)
  expect(scannedIn(4000)).toBeLessThanOrEqual(129)
  expect(of.stored(1, 'soon', 1)).toBeUndefined()
  expect(scannedIn(2000)).toBe(0)
  // Let the remaining records expire. They must be purged, although an earlier scan for purgeable records has already
  // visited and kept them.
  of.wallMs += 1_000_000
  of.run(3000)
  expect(records(of, 1)).toHaveLength(0)
})

test('a collection that the store interrupts is repeated in the next round', () => {
  const of = cluster()
  for (let i = 0; i < 300; i++) of.put(1, `key${i}`, 'value', { expiresAt: of.wallMs + 3000 })
  of.run(1000)
  of.wallMs += 3000
  while (of.nodes[1]!.repair.collection.collected === 0) of.run(1)
  of.stores[1]!.full = true
  of.run(100)
  of.stores[1]!.full = false
  expect(records(of, 1).length).toBeGreaterThan(0)
  of.run(3000)
  expect(records(of, 1)).toHaveLength(0)
})

test('after a collection the node mints dots that no earlier context covers', () => {
  const of = cluster()
  of.put(1, 'key', 'value', { bucket: 's', level: 'all' })
  const read = of.get(1, 'key', { bucket: 's' })
  if (read.status !== 'ok') throw new Error(read.status)
  of.resultOf(of.request(1, { type: 'delete', bucket: 's', key: text('key'), context: read.context }))
  of.run(4000)
  expect(of.stored(1, 'key', 1)).toBeUndefined()
  of.stores[1]!.restart()
  of.start(1)
  of.put(1, 'key', 'new', { bucket: 's' })
  // The causal context from before the deletion covers only earlier dots, so this write must not replace the value
  // `new`.
  of.put(2, 'key', 'newer', { bucket: 's', context: read.context })
  expect(valuesOf(of.get(3, 'key', { bucket: 's' })).sort()).toEqual(['new', 'newer'])
})

const contextOf = (result: KeyResult): Uint8Array => {
  if (result.status === 'error') throw new Error(result.message)
  return result.context
}

test('a session can read a key that was collected since it saw it', () => {
  const of = cluster({ nodes: 4 })
  let sessionContext = contextOf(of.put(1, 'key', 'value', { level: 'session' }))
  of.resultOf(of.request(2, { type: 'delete', key: text('key') }))
  of.run(5000)
  expect(of.stored(1, 'key')).toBeUndefined()
  // Read through a replica, and through a node that is not a replica.
  for (const through of [1, 4])
    expect(of.get(through, 'key', { level: 'session', sessionContext }).status, `through ${through}`).toBe('notFound')
  // Another client writes the key again. The new record's version vector does not cover the write that the session has
  // seen.
  of.put(2, 'key', 'again')
  for (const through of [1, 4, 3]) {
    const read = of.get(through, 'key', { level: 'session', sessionContext })
    expect(valuesOf(read)).toEqual(['again'])
    sessionContext = joinContexts(sessionContext, contextOf(read))
  }
  // A session read must still find the session's newer writes.
  const ours = contextOf(of.put(1, 'key', 'ours', { level: 'session' }))
  sessionContext = joinContexts(sessionContext, ours)
  of.link = (from, to) => ![1, 2].includes(from) && ![1, 2].includes(to)
  of.stores[3]!.remove(0, storedKey(0, text('key')))
  expect(of.get(3, 'key', { level: 'session', sessionContext })).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})

test('a session read fails if no owner has what the session saw, and it was not collected', () => {
  const of = cluster({ config: { repairIntervalMs: Number.POSITIVE_INFINITY } })
  const sessionContext = contextOf(of.put(1, 'key', 'value', { level: 'all' }))
  for (const member of [1, 2, 3]) of.stores[member]!.remove(0, storedKey(0, text('key')))
  expect(of.get(1, 'key', { level: 'session', sessionContext })).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})
