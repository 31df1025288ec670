import fs from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster, type TestClusterNode } from '../../test-cluster/index.js'
import type { TestNodeConfig } from '../../test-cluster/options.js'
import { bucketClient } from '../../testing/bucket-client.js'

// Tests that a node acknowledges nothing before it is fsynced. The tests block the fsyncs of real nodes, and check that
// requests that depend on those nodes block too.

const pollOptions = { timeout: 60_000, interval: 10 }
/** The directories of a member's three stores. */
const stores = { records: '.', journal: 'cluster/journal', state: 'cluster/node' }

async function start(nodes: number, config: TestNodeConfig) {
  const cluster = await createTestCluster({ nodes, partitions: 2, config: { requestTimeoutMs: 60_000, ...config } })
  onTestFinished(() => cluster.close())
  return cluster
}

/** Blocks the fsyncs of one store on these nodes until `release` is called. */
function holdSyncs(nodes: readonly TestClusterNode[], store: keyof typeof stores) {
  const directories = nodes.map((node) => join(dataDirectoryOf(node), stores[store]))
  const held: [directory: string, resume: () => void][] = []
  const { fdatasync } = fs
  const spy = vi.spyOn(fs, 'fdatasync').mockImplementation((fd, done) => {
    const directory = join(fs.readlinkSync(`/proc/self/fd/${fd}`), '..')
    if (directories.includes(directory)) held.push([directory, () => fdatasync(fd, done)])
    else fdatasync(fd, done)
  })
  const release = () => {
    spy.mockRestore()
    for (const [, resume] of held.splice(0)) resume()
  }
  onTestFinished(release)
  return { release, areAllWaiting: () => directories.every((each) => held.some(([directory]) => directory === each)) }
}

const dataDirectoryOf = ({ server }: TestClusterNode): string => fs.realpathSync(server.config.dataDir)

/** Runs several request round trips, so that the messages in flight between the nodes have been processed. */
async function exchangeMessages(nodes: readonly TestClusterNode[]): Promise<void> {
  for (let round = 0; round < 5; round++)
    for (const node of nodes) await bucketClient(node).ask('GET', '/api/v1/cluster/moves')
}

/** Asserts that the request gets no response while the fsyncs are blocked, and succeeds once they are released. */
async function waitsFor(
  disks: ReturnType<typeof holdSyncs>,
  nodes: readonly TestClusterNode[],
  request: Promise<{ status: number }>,
): Promise<void> {
  let status: number | undefined
  const responded = request.then((response) => (status = response.status))
  await vi.waitFor(() => expect(status !== undefined || disks.areAllWaiting()).toBe(true), pollOptions)
  await exchangeMessages(nodes)
  expect(status).toBeUndefined()
  disks.release()
  expect(await responded).toBeLessThan(300)
}

describe.runIf(process.platform === 'linux')('while syncs wait', () => {
  test('with durability sync, a write waits for the journals of a majority', async () => {
    const cluster = await start(3, { durability: 'sync' })
    const leader = cluster.leaderOf('key')
    const followers = cluster.nodes.filter((node) => node !== leader)
    for (const slow of [followers, [leader, followers[0]!]])
      await waitsFor(holdSyncs(slow, 'journal'), cluster.nodes, bucketClient(leader).set('key', 'value'))
    // A single slow follower does not delay writes.
    holdSyncs([followers[0]!], 'journal')
    expect((await bucketClient(leader).set('key', 'value')).status).toBe(200)
  })

  test('with durability sync, a multi-master write to all owners waits for each of them', async () => {
    const cluster = await start(3, { durability: 'sync' })
    const client = bucketClient(cluster.node(1))
    await client.create('m:')
    expect((await client.set('m:key?consistency=all', 'first')).status).toBe(200)
    for (const slow of cluster.nodes)
      await waitsFor(holdSyncs([slow], 'state'), cluster.nodes, client.set('m:key?consistency=all', 'value'))
  })

  test('with any durability, a change of the topology waits for the votes of a majority', async () => {
    const cluster = await start(3, {})
    const [first, second, third] = cluster.nodes as [TestClusterNode, TestClusterNode, TestClusterNode]
    const { node } = first.server.partitions!
    for (const [i, slow] of [
      [second, third],
      [first, second],
    ].entries()) {
      const disks = holdSyncs(slow, 'state')
      const changed = node.change({ type: 'setSettings', settings: { movesMax: i + 1 } }, 60_000)
      await waitsFor(
        disks,
        cluster.nodes,
        changed.then(({ status }) => ({ status: status === 'ok' ? 200 : 500 })),
      )
    }
  })

  test('with any durability, a new node owns nothing before its snapshots are on its disk', async () => {
    const cluster = await start(3, {})
    const [first, second, third] = cluster.nodes as [TestClusterNode, TestClusterNode, TestClusterNode]
    const client = bucketClient(first)
    const change = async (body: object) =>
      expect((await client.ask('POST', '/api/v1/cluster/changes', JSON.stringify(body))).status).toBe(200)
    const moved = async () => {
      await vi.waitFor(
        async () => expect((await client.ask('GET', '/api/v1/cluster/moves')).body.done).toBe(true),
        pollOptions,
      )
      return { status: 200 }
    }
    const added = await cluster.add()
    await change({ drain: [added.number] })
    await moved()
    // Write enough entries that a new replica gets a snapshot instead of replaying the log.
    for (let i = 0; i < 80; i++) await client.set(`key${i}`, 'value')
    const disks = holdSyncs([added], 'records')
    await change({ add: [added.number], drain: [third.number] })
    await vi.waitFor(() => expect(added.server.store.getEntry(Buffer.from('key0'))).toBeDefined(), pollOptions)
    await exchangeMessages([first, second, added])
    const { rows } = first.server.partitions!.node.topology!
    expect(rows.flat().filter(({ owners }) => owners.includes(added.number))).toEqual([])
    expect([0, 1].map((partition) => added.server.partitions!.node.strong!.status(partition)!.partial)).toContain(true)
    await waitsFor(disks, cluster.nodes, moved())
  })
})
