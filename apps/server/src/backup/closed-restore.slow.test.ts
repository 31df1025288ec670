import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { backup, type RestoreOptions, restore } from '@caskade/backup'
import { restoreKey } from '@caskade/backup/internal'
import { connect } from '@caskade/client'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { routePermissions } from '../http/auth/route-permissions.js'
import { isClosedRoute } from '../http/input/closed-routes.js'
import type { Node } from '../node.js'
import { ClusterEnv } from '../routing/database/cluster-env.js'
import { createTestCluster, type TestClusterOptions } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import { clientsOf, emptyCluster } from '../testing/nested-buckets.js'
import { temporaryDirectory } from '../testing/test-node.js'

const pollOptions = { timeout: 30_000, interval: 20 }
const loading = /^-LOADING CASKADE_UNAVAILABLE the database is loading a backup: .*caskade restore --discard/
const mark = (kind: string, id: string): string => JSON.stringify({ kind, id: id.repeat(12), isChecked: false })

async function connectTo(server: Node) {
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  return client
}

async function newTarget(options: TestClusterOptions = {}): Promise<string> {
  const from = await emptyCluster(options)
  await from.redis.all('SET a 1', 'SET b 2', 'SELECT 1', `RPUSH list ${'member '.repeat(2000)}last`)
  const target = await temporaryDirectory()
  await backup(await connectTo(from.server), target, { encryption: false, once: true, jobs: 1 })
  return target
}

async function newCluster(options: TestClusterOptions = {}) {
  const cluster = await createTestCluster({ partitions: 4, ...options, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  return cluster
}

const restoreInto = async (server: Node, target: string, options: RestoreOptions = {}) =>
  restore(target, await connectTo(server), { jobs: 1, ...options })

/** Leaves a restore that has written its records, but has not ended. */
async function abandon(server: Node, target: string): Promise<void> {
  const onProgress: RestoreOptions['onProgress'] = ({ records }) => {
    if (records > 0) throw new Error('stopped')
  }
  await expect(restoreInto(server, target, { onProgress })).rejects.toThrow('stopped')
}

async function expectClosed(server: Node): Promise<void> {
  const { redis, http } = await clientsOf(server)
  const refused = ['GET a', 'GET b', 'SET a 2', 'SET c 3 NX', 'DBSIZE', 'EVAL return(1) 0', 'BLPOP x 0', 'SAVE']
  expect(await redis.all(...refused)).toEqual(refused.map(() => expect.stringMatching(loading)))
  expect(await redis.last('INFO persistence')).toContain('loading:1')
  const responses = [http.get('a'), http.set('a', 2), http.batch('a'), http.ask('GET', '/api/v1/kv')]
  for (const { status, body } of await Promise.all(responses))
    expect([status, body.error.code]).toEqual([503, 'CASKADE_UNAVAILABLE'])
  expect((await http.ask('GET', '/readyz')).text).toContain('the database is loading a backup')
  await expect.poll(async () => (await http.ask('GET', '/readyz?scope=node')).status, pollOptions).toBe(200)
}

describe.each<TestClusterOptions>([{ nodes: 1 }, { nodes: 3 }, { nodes: 3, defaultBucket: 'multi-master' }])(
  '%j',
  ({ nodes, ...kind }) => {
    test('an unfinished restore keeps all nodes closed, also those that were away or join, until it is resumed', async () => {
      const [target, cluster] = [await newTarget(kind), await newCluster({ nodes, ...kind })]
      const { redis: blocked } = await clientsOf(cluster.node(1).server)
      const popped = blocked.last('SELECT 1', 'BLPOP list 0')
      const { redis: queued } = await clientsOf(cluster.node(1).server)
      await queued.all('SELECT 1', 'MULTI', 'SET a 0')
      if (nodes === 3) await cluster.stop(3)
      await abandon(cluster.node(1).server, target)
      expect(await popped).toMatch(loading)
      expect(await queued.last('EXEC')).toMatch(/^-EXECABORT .*LOADING/)
      await cluster.restart(nodes)
      await expectClosed(cluster.node(nodes!).server)
      await cluster.add()
      for (const { server } of cluster.nodes) await expectClosed(server)
      await cluster.ready()
      expect(await restoreInto(cluster.node(2).server, target)).toMatchObject({ records: 3 })
      for (const { server } of cluster.nodes) {
        const replies = await (await clientsOf(server)).redis.all('MGET a b', 'DBSIZE', 'SELECT 1', 'LLEN list')
        expect(replies).toEqual(['*2 1 2', ':2', '+OK', ':2001'])
      }
    })

    test('a discarded restore leaves an open and empty database', async () => {
      const [target, to] = [await newTarget(kind), await emptyCluster({ nodes, ...kind })]
      await abandon(to.server, target)
      await to.run('restore --discard')
      expect(await to.redis.all('DBSIZE', 'SELECT 1', 'DBSIZE', 'SELECT 0')).toEqual([':0', '+OK', ':0', '+OK'])
      expect(await restoreInto(to.server, target)).toMatchObject({ records: 3 })
      expect(await to.attempt('restore --discard')).toMatchObject({
        code: 1,
        err: expect.stringContaining('no unfinished restore'),
      })
      expect(await to.redis.last('GET a')).toBe('1')
    })

    test('a write that precedes the closing makes the restore fail, and stays', async () => {
      const [target, to] = [await newTarget(kind), await emptyCluster({ nodes, ...kind })]
      const client = await connectTo(to.server)
      const join = client.rawConnect.bind(client)
      vi.spyOn(client, 'rawConnect').mockImplementation((...args) =>
        to.redis.last('SET a mine').then(() => join(...args)),
      )
      await expect(restore(target, client, { jobs: 1 })).rejects.toMatchObject({
        code: 'CASKADE_BAD_DESTINATION',
        message: expect.stringContaining('a client has just written'),
      })
      expect(await to.redis.all('GET a', 'DBSIZE')).toEqual(['mine', ':1'])
    })

    test('eviction waits until the database opens', async () => {
      const { redis } = await emptyCluster({ nodes, ...kind })
      const id = 'a'.repeat(12)
      const steps = [`CASKADE.LOADING BEGIN ${mark('import', 'a')} `, `CASKADE.LOADING JOIN ${id}`]
      await redis.all('SELECT 1', 'CONFIG SET maxmemory 10kb maxmemory-policy allkeys-random', ...steps)
      await redis.all(...Array.from({ length: 100 }, (_, i) => `SET ${i} ${'v'.repeat(1000)}`))
      await sleep(1000)
      expect(await redis.last('DBSIZE')).toBe(':100')
      await redis.last(`CASKADE.LOADING END ${id} {}`)
      await expect.poll(async () => Number((await redis.last('DBSIZE')).slice(1)), pollOptions).toBeLessThan(20)
    })

    test('an import refuses the writes of other connections until it ends', async () => {
      const { server, redis, http } = await emptyCluster({ nodes, ...kind })
      const { redis: own } = await clientsOf(server)
      const id = 'a'.repeat(12)
      const steps = [
        `CASKADE.LOADING BEGIN ${mark('import', 'a')} `,
        `CASKADE.LOADING JOIN ${id}`,
        'SET a 1',
        'SELECT 1',
      ]
      expect(await own.all(...steps, "EVAL return(redis.call('set',KEYS[1],2)) 1 b")).toEqual(Array(5).fill('+OK'))
      const refused = expect.stringMatching(/^-LOADING .*caskade import --finish/)
      expect(await redis.all('GET a', 'SET a 2', 'GET a', 'FLUSHALL')).toEqual(['1', refused, '1', refused])
      expect([(await http.get('a')).status, (await http.set('a', 2)).status]).toEqual([200, 503])
      expect(await redis.last('CASKADE.LOADING DISCARD')).toContain('there is no unfinished restore')
      const end = `CASKADE.LOADING END ${id} {}`
      expect(await own.all(end, end, 'GET b')).toEqual(['+OK', '+OK', '2'])
      expect(await redis.last('SET a 2')).toBe('+OK')
    })
  },
)

test('status and doctor name the ways out, and no copy of an unfinished restore is made', async () => {
  const [target, cluster] = [await newTarget(), await newCluster()]
  const { server, attempt, http } = await clientsOf(cluster.node(1).server)
  const client = await connectTo(server)
  await client.history().set({})
  const stream = await fetch(`${http.url}/api/v1/changes`, { headers: { accept: 'text/event-stream' } })
  const streamed = expect(stream.text()).rejects.toThrow()
  await abandon(server, target)
  await streamed
  await expect(client.get('a')).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  const copy = join(await temporaryDirectory(), 'copy')
  const results = [await attempt('status'), await attempt('doctor'), await attempt('backup')]
  results.push(await attempt(`backup run ${copy} --once --no-encryption`))
  const { dataDir } = server.config
  await cluster.stop()
  results.push(
    await caskade(['backup', '--data-dir', dataDir]),
    await caskade(['restore', dataDir, '--data-dir', copy]),
  )
  for (const { code, out, err } of results) {
    expect((out + err).replace(/\s+/g, ' ')).toContain('caskade restore --discard')
    expect(code).not.toBe(0)
  }
})

test("the export of a member's directory says that its restore is unfinished", async () => {
  const kind = { defaultBucket: 'multi-master' } as const
  const [target, cluster] = [await newTarget(kind), await newCluster(kind)]
  const { server } = cluster.node(1)
  await abandon(server, target)
  await cluster.stop()
  const { code, err } = await caskade(['export', '-', '--data-dir', server.config.dataDir])
  expect([code, err]).toEqual([0, expect.stringContaining('only a part of a backup')])
})

test('a restore refuses a database that it cannot close, and writes nothing', async () => {
  const [target, to] = [await newTarget(), await emptyCluster()]
  const client = Object.assign(await connectTo(to.server), { rawConnect: undefined })
  await expect(restore(target, client)).rejects.toMatchObject({
    code: 'CASKADE_BAD_DESTINATION',
    message: expect.stringContaining('caskade upgrade finish'),
  })
  expect(await to.redis.last('DBSIZE')).toBe(':0')
})

test('another backup is refused, and a second run of the same one locks the first out', async () => {
  const [target, other, to] = [await newTarget(), await newTarget(), await emptyCluster()]
  const client = await connectTo(to.server)
  const join = client.rawConnect.bind(client)
  vi.spyOn(client, 'rawConnect').mockImplementation(async (...args) => {
    const joined = await join(...args)
    const send = joined.rawCommand.bind(joined)
    let rival: Promise<void> | undefined
    const runRivals = async () => {
      await expect(restoreInto(to.server, other)).rejects.toThrow('from a different backup')
      await restoreInto(to.server, target)
      await to.redis.last('SET a newer')
    }
    vi.spyOn(joined, 'rawCommand').mockImplementation(async (command, ...rest) => {
      if (command instanceof Uint8Array) rival ??= runRivals()
      await rival
      return send(command, ...rest)
    })
    return joined
  })
  await expect(restore(target, client, { jobs: 1 })).rejects.toThrow('has taken over')
  expect(await to.redis.all('GET a', 'DBSIZE')).toEqual(['newer', ':2'])
})

test('only one run closes the database, and bad arguments change nothing', async () => {
  const { redis } = await emptyCluster()
  const steps: [string, RegExp][] = [
    ['BEGIN {"kind":"restore"} ', /JSON argument/],
    ['JOIN login', /12 hexadecimal/],
    [`END ${'a'.repeat(12)} {}`, /another restore/],
    [`BEGIN ${mark('restore', 'a')} `, /^\+OK/],
    [`BEGIN ${mark('restore', 'a')} `, /^\+OK/],
    [`BEGIN ${mark('restore', 'b')} `, /another restore/],
    [`BEGIN ${mark('import', 'b')} ${'a'.repeat(12)}`, /another restore/],
    [`END ${'b'.repeat(12)} {}`, /another restore/],
    [`END ${'a'.repeat(12)} {"users":[{"name":"x"}]}`, /JSON argument/],
    [`END ${'a'.repeat(12)} {}`, /^\+OK/],
  ]
  for (const [step, reply] of steps) expect(await redis.last(`CASKADE.LOADING ${step}`), step).toMatch(reply)
})

test('discarding a restore that had not found the database empty deletes nothing', async () => {
  const { server, redis, run } = await emptyCluster()
  await redis.last('SET a mine')
  await server.store.catalog!.change((catalog) => ({ ...catalog, loading: JSON.parse(mark('restore', 'a')) }))
  expect(await redis.last('GET a')).toMatch(loading)
  await run('restore --discard')
  expect(await redis.last('GET a')).toBe('mine')
})

test('a closed node refuses exactly the routes with data', () => {
  const closed = (allowsReads: boolean) =>
    Object.keys(routePermissions)
      .filter((each) => isClosedRoute({ allowsReads }, ...(each.split(' ') as [string, string])))
      .map((each) => each.replace('/api/v1/', ''))
  const writes = ['PUT kv/:key', 'DELETE kv/:key', 'POST kv/batch/write', 'POST transactions', 'POST kv/batch/clear']
  expect(closed(true)).toEqual(writes)
  expect(closed(false).filter((each) => !writes.includes(each))).toEqual([
    ...['GET kv/:key', 'POST kv/batch', 'POST collections/members', 'GET kv', 'GET explain/:key'],
    ...['PUT indexes/:name', 'DELETE indexes/:name', 'GET indexes/:name/records', 'GET indexes/:name/check'],
    ...['GET changes', 'PUT buckets/:prefix', 'DELETE buckets/:prefix', 'POST checkpoint'],
  ])
})

test('a cluster syncs the records of a restore on all nodes before it stores the progress', async () => {
  const kind = { defaultBucket: 'multi-master' } as const
  const [target, cluster] = [await newTarget(kind), await newCluster({ nodes: 3, ...kind })]
  const { server } = cluster.node(1)
  await abandon(server, target)
  const { redis } = await clientsOf(server)
  expect(await redis.last(`CASKADE.LOADING JOIN ${server.partitions!.node.topology!.catalog!.value.loading!.id}`)).toBe(
    '+OK',
  )
  const syncs = [1, 2, 3].map((number) => vi.spyOn(cluster.node(number).server.partitions!.node, 'syncState'))
  const journals = vi.spyOn(ClusterEnv.prototype, 'sync')
  onTestFinished(() => journals.mockRestore())
  const haveSynced = () => [...syncs, journals].map(({ mock }) => mock.calls.length > 0)
  expect([await redis.last('CASKADE.LOAD other 1 0 0'), haveSynced()]).toEqual(['+OK', Array(4).fill(false)])
  expect([await redis.last(`CASKADE.LOAD ${restoreKey} 1 0 0`), haveSynced()]).toEqual(['+OK', Array(4).fill(true)])
})
