import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { open, type RemoteDatabase } from 'caskade'
import { expect, test, vi } from 'vitest'
import { advertised, eventually, patient, urlOf, withCode } from './test-servers.js'

/** Each of the 16 partitions has some, so each leader has some. `key0` to `key39` lie in only 8. */
const keys = Array.from({ length: 40 }, (_, i) => `${i}key`)

/** Fails if a node gets a read that it must pass on. */
async function expectReadsAtLeaders(db: RemoteDatabase, cluster: TestCluster): Promise<void> {
  const spies = cluster.nodes.map(({ server }) => vi.spyOn(server.partitions!, 'submit').mockClear())
  const passes = cluster.nodes.map(({ server }) => vi.spyOn(server.partitions!, 'forward').mockClear())
  await Promise.all(keys.map((key) => db.get(key)))
  expect(new Set(keys.map((key) => cluster.leaderOf(key))).size).toBe(cluster.nodes.length)
  for (const [i, { server }] of cluster.nodes.entries()) {
    // A leader submits only the reads that it cannot answer at once.
    const submitted = [...spies[i]!.mock.calls, ...passes[i]!.mock.calls].map(([, , partition]) => partition)
    expect(submitted.filter((partition) => server.partitions!.node.strong!.status(partition)?.leads !== true)).toEqual(
      [],
    )
  }
}

/** Counts keys up, alone and in transactions, until `stop`. A write that is lost or made twice gives a wrong count. */
function startCounting(db: RemoteDatabase) {
  const acknowledged = keys.map(() => 0)
  let isStopped = false
  const count = async (i: number) => {
    const indexes = i % 4 === 0 ? [i, i + 1] : [i]
    if (indexes.length === 1) await db.update<number>(keys[i]!, (n = 0) => n + 1)
    else
      await db.transaction(async (tx) => {
        for (const at of indexes) tx.put(keys[at]!, ((await tx.get<number>(keys[at]!)) ?? 0) + 1)
      })
    for (const at of indexes) acknowledged[at]!++
  }
  const counting = Promise.all(
    keys.map(async (_, i) => {
      while (!isStopped && i % 4 !== 1) await count(i)
    }),
  )
  return {
    /** Resolves when each key has been written some more times. */
    progress(): Promise<unknown> {
      const before = [...acknowledged]
      return Promise.race([
        counting,
        eventually(() => expect(before.filter((n, i) => acknowledged[i]! < n + 3)).toEqual([])),
      ])
    },
    async stop(): Promise<void> {
      isStopped = true
      await counting
      expect(await db.getMany(keys)).toEqual(acknowledged)
    },
  }
}

test('leaders are killed and cut off under load: no call fails, no write is lost, none is made twice', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  await advertised(cluster)
  await using db = await open(urlOf(cluster), patient)
  await expectReadsAtLeaders(db, cluster)
  const changes = db.watch({ prefix: 'other' })[Symbol.asyncIterator]()
  const load = startCounting(db)
  await load.progress()
  // The only node in the URL.
  await cluster.kill(1)
  await load.progress()
  await expect(changes.next()).rejects.toMatchObject(withCode('TOO_OLD'))
  await cluster.restart(1)
  await cluster.ready()
  cluster.partition(cluster.leaderOf(keys[0]!))
  await load.progress()
  await load.stop()
})

test('a node alone becomes a cluster under load, and the client finds the new leaders', async () => {
  await using cluster = await createTestCluster()
  await using db = await open(urlOf(cluster), patient)
  const changes = db.watch({ prefix: 'other' })[Symbol.asyncIterator]()
  const load = startCounting(db)
  await load.progress()
  await cluster.add()
  await cluster.add()
  await load.progress()
  await load.stop()
  await expect(changes.next()).rejects.toMatchObject(withCode('TOO_OLD'))
  await eventually(() => expectReadsAtLeaders(db, cluster))
})

test('an owner that is behind answers `eventual` reads, and those of sessions that have seen nothing newer', async () => {
  await using cluster = await createTestCluster({ nodes: 3, config: (node) => ({ zone: `zone${node}` }) })
  await advertised(cluster)
  const key = keys.find((each) => cluster.leaderOf(each).number === 1)!
  await using db = await open(urlOf(cluster), { ...patient, zone: 'zone3' })
  const eventual = db.with({ consistency: 'eventual' })
  const [early, writer, reader] = [db.session(), db.session(), db.session()]
  await early.put(key, 'old')
  await eventually(() => expect(cluster.node(3).server.store.getSync(Buffer.from(key))).toBeDefined())
  cluster.partition(3, { silent: true })
  await writer.del(key)
  expect(await reader.with({ consistency: 'strong' }).get(key)).toBeUndefined()
  expect([await eventual.get(key), await early.get(key)]).toEqual(['old', 'old'])
  const sessions = [writer, reader, db.session(writer.token)]
  expect(await Promise.all(sessions.map((session) => session.has(key)))).toEqual([false, false, false])
})

test('an advertised address at which a node of another cluster answers is not used', async () => {
  await using stranger = await createTestCluster()
  await using cluster = await createTestCluster({ nodes: 3, config: { advertiseResp: `127.0.0.1:${stranger.port}` } })
  await advertised(cluster)
  await using db = await open(urlOf(cluster), patient)
  await db.put('a', 1)
  expect([await db.get('a'), stranger.node(1).server.store.stats().sequence]).toEqual([1, 0])
})
