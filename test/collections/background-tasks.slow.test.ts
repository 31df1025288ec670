import { openStore, pageKeys, type Store } from '@caskade/engine'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { type NodeConfig, startNode } from '@caskade/server'
import { open } from 'caskade'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const elements = Array.from({ length: 400 }, (_, i) => `${i}`.padEnd(600, '.'))
const pagesIn = (store: Store) => [...store.scan({ ...pageKeys, keysOnly: true })].length

/** It has the lists `kept` and `other`, and the pages of a third. */
async function nodeWithGarbage(config: Partial<NodeConfig>) {
  const directory = new TemporaryDirectory()
  onTestFinished(() => directory[Symbol.dispose]())
  const node = await startNode({ dataDir: directory.path, respPort: 0, httpPort: 0, drainMs: 0, ...config })
  const { runtime } = config
  onTestFinished(() => (runtime instanceof SimulatedRuntime ? runtime.finish(node.close()) : node.close()))
  const client = await RespClient.connect(node.resp.port)
  for (const key of ['kept', 'other', 'replaced']) await client.call('RPUSH', key, ...elements)
  const ofOne = pagesIn(node.store) / 3
  await client.call('SET', 'replaced', 'text')
  client.close()
  return { node, ofOne, path: directory.path }
}

test('a node runs its tasks by the given runtime, and shows their errors and successes', async () => {
  const runtime = new SimulatedRuntime()
  const { node, ofOne } = await nodeWithGarbage({ runtime })
  const get = (path: string) => fetch(`http://127.0.0.1:${node.http.port}${path}`)
  const collector = async () => ((await (await get('/api/v1/status')).json()) as { tasks: unknown[] }).tasks[0]
  const metrics = async () => (await get('/metrics')).text()
  const beganAt = runtime.wallMs()
  vi.spyOn(node.store, 'backpressure').mockRejectedValueOnce(new Error('the disk has failed'))
  await runtime.advance(61_000)
  const lastError = { at: beganAt + 60_000, message: 'the disk has failed' }
  expect(await collector()).toMatchObject({ name: 'collector', state: 'failing', succeededAt: 0, lastError })
  expect(await metrics()).toContain('caskade_task_failing{task="collector"} 1')
  await runtime.advance(60_000)
  expect(pagesIn(node.store)).toBe(2 * ofOne)
  expect(await collector()).toMatchObject({ state: 'idle', done: ofOne + 2, failures: 1, lastError })
  expect(await metrics()).toContain(
    `caskade_task_last_success_timestamp_seconds{task="collector"} ${beganAt / 1000 + 120}`,
  )
})

test.each(['lsm', 'bitcask'] as const)('open() removes the pages that no head reaches, with %s', async (store) => {
  const { node, ofOne, path } = await nodeWithGarbage({ store })
  await node.close()
  const runtime = new SimulatedRuntime()
  const pagesAfter = async (readOnly: boolean, deleted?: string) => {
    const db = await open(path, { store, runtime, readOnly })
    await runtime.advance(1000)
    if (deleted !== undefined) await db.del(deleted).then(() => runtime.advance(60_000))
    await db.close()
    await using opened = await openStore(path, { store })
    return pagesIn(opened) / ofOne
  }
  expect([await pagesAfter(true), await pagesAfter(false), await pagesAfter(false, 'other')]).toEqual([3, 2, 1])
})

test('a build and a collection go on while the node becomes a cluster', async () => {
  const { node, ofOne } = await nodeWithGarbage({ peerPort: 0, partitions: 4, requestTimeoutMs: 60_000 })
  const { store, partitions } = node
  for (let n = 0; n < 2000; n++) store.putSync(Buffer.from(`doc:${n}`), Buffer.from(JSON.stringify({ n })))
  await using db = await open(`caskade://127.0.0.1:${node.resp.port}`)
  // Both tasks ask for it before each step. They are held there after their first steps.
  let steps = 0
  vi.spyOn(store, 'backpressure').mockImplementation(() => (++steps < 6 ? undefined : partitions!.node.beginCluster()))
  await Promise.all([store.catalog!.indexes.create('by-n', { prefix: 'doc:', paths: ['n'] }), node.collectPages()])
  expect([partitions!.isClustered, store.catalog!.value!.indexes![0]!.building]).toEqual([true, expect.anything()])
  await db.createIndex('by-n', { prefix: 'doc:', paths: ['n'] })
  expect(await db.query('by-n').toArray()).toHaveLength(2000)
  // A cluster gives the owner record another version, so the rest is left to the next round.
  await node.collectPages()
  expect(pagesIn(store)).toBe(2 * ofOne)
})
