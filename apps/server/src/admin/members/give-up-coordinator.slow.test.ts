import { afterEach, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import type { GiveUpReport } from './member-schema.js'

const pollOptions = { timeout: 60_000, interval: 50 }
const keys = Array.from({ length: 100 }, (_, i) => `key${i}`)
let cluster: TestCluster
const at = (number: number) => cluster.node(number).server
const topologyAt = (number: number) => at(number).partitions!.node.topology!
const start = (number: number) => cluster.restart(number)
const stop = (...numbers: number[]) => Promise.all(numbers.map((number) => cluster.kill(number)))

async function create(nodes: number, config = {}): Promise<void> {
  cluster = await createTestCluster({
    nodes,
    partitions: 16,
    config: { requestTimeoutMs: pollOptions.timeout, ...config },
  })
}
afterEach(() => cluster.close())

/** Waits until the given nodes are the only members, and all partition moves have finished. */
const settled = (...members: number[]) =>
  vi.waitFor(() => {
    for (const { members: all, rows, target, claim } of members.map(topologyAt)) {
      const present = all.filter(({ state }) => state !== 'removed')
      expect(present).toMatchObject(members.map((number) => ({ number, state: 'up' })))
      expect(claim).toEqual(target)
      expect(rows.flat().filter((config) => !config.settled || config.owners.length > 3)).toEqual([])
    }
  }, pollOptions)

const call = (number: number, path: string, init?: RequestInit) =>
  fetch(`http://127.0.0.1:${at(number).http.port}/api/v1/${path}`, init)

async function writeAll(number: number, value: string): Promise<void> {
  const init = { method: 'PUT', body: JSON.stringify({ value }), headers: { 'content-type': 'application/json' } }
  for (const key of keys) expect((await call(number, `kv/${key}`, init)).status).toBe(200)
}

const readAll = (number: number) =>
  Promise.all(keys.map(async (key) => ((await (await call(number, `kv/${key}`)).json()) as { value?: string }).value))

async function giveUp(number: number, lost: readonly number[], acceptLoss: boolean): Promise<GiveUpReport> {
  const response = await call(number, `cluster/give-up?nodes=${lost}&acceptLoss=${acceptLoss}`, { method: 'POST' })
  if (!response.ok) throw new Error(await response.text())
  return (await response.json()) as GiveUpReport
}

/** Requests a dry run of forcibly removing the lost nodes, retrying until the cluster considers them dead. */
const plan = (number: number, lost: readonly number[]) => vi.waitFor(() => giveUp(number, lost, false), pollOptions)

test('two nodes of five go on, and lose only the partitions that the report names', async () => {
  const all = [1, 2, 3, 4, 5]
  await create(5)
  await settled(...all)
  await writeAll(1, 'before')
  const lost = topologyAt(1).rows[0]![0]!.owners
  const [a, b] = all.filter((number) => !lost.includes(number)) as [number, number]
  await expect(giveUp(a, lost, true)).rejects.toThrow('give-up works only for dead nodes')
  await expect(giveUp(a, [9], true)).rejects.toThrow('there is no node 9')
  await stop(...lost)
  const planned = await plan(a, lost)
  await expect(giveUp(a, lost.slice(1), true)).rejects.toThrow(`no answer from node ${lost[0]}`)
  const left = topologyAt(a).rows.map((rows) => rows[0]!.owners.filter((replica) => !lost.includes(replica)))
  expect(planned.affected.map(({ partition, node }) => [partition, node])).toEqual(
    left.flatMap((owners, partition) => (owners.length < 2 ? [[partition, owners[0]]] : [])),
  )
  expect(planned.summary.join()).toMatch(/All their records are lost.*Nothing was changed/)
  expect(topologyAt(a).members.filter(({ id }) => at(a).partitions!.node.givenUp!.has(id))).toEqual([])

  await giveUp(a, lost, true)
  const hasReplica = (key: string) => left[at(a).partitions!.of(Buffer.from(key), 0, key.length)]!.length > 0
  const expected = keys.map((key) => (hasReplica(key) ? 'before' : undefined))
  expect(await readAll(b)).toEqual(expected)
  await cluster.add()
  await settled(a, b, 6)
  expect(await readAll(6)).toEqual(expected)
  await writeAll(6, 'after')
})

test('a survivor that was away tells since when writes are lost, and the old nodes never start again', async () => {
  await create(3)
  await settled(1, 2, 3)
  await writeAll(1, 'before')
  await vi.waitFor(() => expect(keys.filter((key) => !at(3).store.getEntry(Buffer.from(key)))).toEqual([]), pollOptions)
  await stop(3)
  await writeAll(1, 'lost')
  const { timestamp } = (await (await call(1, 'kv/key0')).json()) as { timestamp: number }
  await stop(1, 2)
  await start(3)
  await plan(3, [1, 2])
  const { affected } = await giveUp(3, [1, 2], true)
  expect(affected).toHaveLength(16)
  expect(affected[at(3).partitions!.of(Buffer.from('key0'), 0, 4)]!.completeUntil).toBeLessThan(timestamp)
  expect(new Set(await readAll(3))).toEqual(new Set(['before']))

  await stop(3)
  await start(3)
  for (const number of [1, 2]) await expect(start(number)).rejects.toThrow('the cluster has given up this node')
  await writeAll(3, 'after')
  await stop(3)
  await expect(start(1)).rejects.toThrow('the cluster has given up this node')
})

test('the second node of two goes on with its copy', async () => {
  await create(1)
  await writeAll(1, 'before')
  await cluster.add()
  const complete = () => at(2).partitions!.node.strong!.ownCopies.filter(({ last }) => last.number > 0)
  await vi.waitFor(() => expect(complete()).toHaveLength(16), pollOptions)
  await stop(1)
  await plan(2, [1])
  await giveUp(2, [1], true)
  expect(new Set(await readAll(2))).toEqual(new Set(['before']))
  await writeAll(2, 'after')
  await settled(2)
})

test('a node whose copies were incomplete reports them as lost, and takes writes', async () => {
  await create(1, { moveBytesPerSecond: 1 << 20 })
  for (let i = 0; i < 300; i++) at(1).store.putSync(Buffer.from(`{key0}${i}`), Buffer.alloc(100_000))
  await cluster.add()
  await vi.waitFor(() => expect(at(2).store.stats().sequence).toBeGreaterThan(0), pollOptions)
  await stop(1)
  await plan(2, [1])
  expect((await giveUp(2, [1], true)).summary.join()).toContain('have no copy left')
  await writeAll(2, 'after')
})

test('a multi-master bucket goes on with the copy of the survivor', async () => {
  await create(3)
  const init = { method: 'PUT', body: '{"kind":"multi-master","w":3}', headers: { 'content-type': 'application/json' } }
  expect((await call(1, 'buckets/key', init)).status).toBe(200)
  await writeAll(1, 'before')
  await stop(1, 2)
  await plan(3, [1, 2])
  expect((await giveUp(3, [1, 2], true)).summary.join()).toContain('Multi-master')
  expect(new Set(await readAll(3))).toEqual(new Set(['before']))
  await writeAll(3, 'after')
  await settled(3)
})
