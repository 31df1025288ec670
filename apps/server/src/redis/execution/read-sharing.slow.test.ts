import { afterAll, beforeAll, expect, test } from 'vitest'
import { createTestCluster, type TestCluster, type TestClusterNode } from '../../test-cluster/index.js'
import { RawHttpClient } from '../../testing/raw-http-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { basic, httpAs, loggedIn, withOwnSecret } from '../../testing/user-clients.js'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { ...withOwnSecret, requestTimeoutMs: 60_000 } })
}, 120_000)
afterAll(() => cluster.close())

const pollOptions = { timeout: 30_000 }
const times = <T>(count: number, item: T): T[] => Array(count).fill(item)
const forwarderOf = (key: string): TestClusterNode => cluster.nodes.find((node) => node !== cluster.leaderOf(key))!

async function metricOf({ url }: TestClusterNode, name: string): Promise<number> {
  const line = (await (await fetch(`${url}/metrics`)).text()).split('\n').find((each) => each.startsWith(`${name} `))
  return Number(line?.slice(name.length) ?? 0)
}

/** Returns the result of `run`, and the number of reads that the node has shared meanwhile. */
async function counted<T>(node: TestClusterNode, run: () => Promise<T>): Promise<[T, number]> {
  const before = await metricOf(node, 'caskade_cluster_shared_reads_total')
  const result = await run()
  return [result, (await metricOf(node, 'caskade_cluster_shared_reads_total')) - before]
}

test('only repeatable reads are shared, and the statistics count each of them once', async () => {
  const node = forwarderOf('{a}')
  const client = await redisClient(node.server)
  await client.all('SET {a}text 1', 'HSET {a}hash f v', 'SADD {a}set m')
  const names = ['commands_total{command="get"}', 'keyspace_hits_total', 'keyspace_misses_total']
  const totals = () =>
    Promise.all(
      names.map(async (name) =>
        (await Promise.all(cluster.nodes.map((each) => metricOf(each, `caskade_resp_${name}`)))).reduce(
          (a, b) => a + b,
        ),
      ),
    )
  for (const [command, reply, shared, added] of [
    ['GET {a}text', '1', 3, [4, 4, 0]],
    ['GET {a}none', '$-1', 3, [4, 0, 4]],
    ['HGETALL {a}hash', '*2 f v', 3, [0, 4, 0]],
    ['HGETALL {a}none', '*0', 3, [0, 0, 4]],
    ['SRANDMEMBER {a}set', 'm', 0, [0, 4, 0]],
    ['EVAL_RO return(1) 1 {a}text', ':1', 0, [0, 0, 0]],
  ] as const) {
    const before = await totals()
    expect(await counted(node, () => client.all(...times(4, command))), command).toEqual([times(4, reply), shared])
    expect(
      (await totals()).map((total, i) => total - before[i]!),
      command,
    ).toEqual(added)
  }
})

test('each connection gets the reply for its own database and RESP version', async () => {
  const node = forwarderOf('b')
  const clients = await Promise.all([1, 2, 3].map(() => redisClient(node.server)))
  await clients[1]!.all('HELLO 3')
  await clients[2]!.all('SELECT 1', 'SET b other')
  const [replies, shared] = await counted(node, () => Promise.all(clients.map(({ all }) => all('GET b', 'GET b'))))
  expect(replies).toEqual([times(2, '$-1'), times(2, '_'), times(2, 'other')])
  expect(shared).toBeGreaterThan(0)
})

test('reads among the writes of their pipeline see exactly the earlier ones, while others read the same key', async () => {
  const node = forwarderOf('c')
  const [writer, ...readers] = await Promise.all([1, 2, 3].map(() => redisClient(node.server)))
  await writer!.all('SET c 0')
  const [, shared] = await counted(node, async () => {
    for (let value = 0; value < 50; value++) {
      const first = readers[0]!.all('GET c', 'GET c')
      const written = writer!.all('GET c', 'GET c', 'INCR c', 'GET c')
      const others = (await Promise.all([first, readers[1]!.all('GET c')])).flat()
      expect(await written).toEqual([`${value}`, `${value}`, `:${value + 1}`, `${value + 1}`])
      expect(others.filter((reply) => reply !== `${value}` && reply !== `${value + 1}`)).toEqual([])
    }
  })
  expect(shared).toBeGreaterThanOrEqual(50)
})

test('each shared read is checked against the rights of its own user, and has its own HTTP conditions', async () => {
  const node = forwarderOf('secret')
  const admin = await redisClient(node.server)
  expect(
    await admin.all(
      'SET secret hidden',
      'ACL SETUSER wide on >any ~* +@read',
      'ACL SETUSER narrow on >any ~open* +@read',
    ),
  ).toEqual(times(3, '+OK'))
  const clients = await Promise.all(['wide', 'narrow', 'wide'].map((user) => loggedIn(node.server, user)))
  const [replies, shared] = await counted(node, () =>
    Promise.all(clients.map(({ all }) => all('GET secret', 'GET secret'))),
  )
  expect(replies).toEqual([times(2, 'hidden'), times(2, expect.stringMatching(/^-NOPERM/)), times(2, 'hidden')])
  expect(shared).toBeGreaterThan(0)

  // These requests also leave both passwords verified, so that the later ones are submitted at once.
  const { headers } = await httpAs(node.server, 'wide', 'any')('GET', '/api/v1/kv/secret')
  expect((await httpAs(node.server, 'narrow', 'any')('GET', '/api/v1/kv/secret')).status).toBe(403)
  const requests = [
    ['wide', '', 200],
    ['narrow', '', 403],
    ['wide', `If-None-Match: ${headers.get('etag')}\r\n`, 304],
    ['wide', 'If-Match: "1"\r\n', 412],
    ['wide', '', 200],
  ] as const
  const sockets = await Promise.all(requests.map(() => RawHttpClient.connect(node.server.http.port)))
  const [statuses, sharedOverHttp] = await counted(node, () =>
    Promise.all(
      requests.map(async ([user, header], i) => {
        const { authorization } = basic(user, 'any')
        await sockets[i]!.send(
          `GET /api/v1/kv/secret HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\n${header}\r\n`,
        )
        return (await sockets[i]!.responses(1))[0]
      }),
    ),
  )
  expect(statuses).toEqual(requests.map(([, , status]) => status))
  expect(sockets.map(({ received }) => received.includes('hidden'))).toEqual([true, false, false, false, true])
  expect(sharedOverHttp).toBeGreaterThan(0)
})

test('while keymiss events are on, each read publishes its own', async () => {
  const node = forwarderOf('d')
  const [client, subscriber] = [await redisClient(node.server), await redisClient(node.server)]
  const configure = async (classes: string) => {
    for (const each of cluster.nodes)
      await (await redisClient(each.server)).all(`CONFIG SET notify-keyspace-events ${classes}`)
  }
  await configure('Em')
  await subscriber.all('SUBSCRIBE __keyevent@0__:keymiss')
  expect(await counted(node, () => client.all(...times(3, 'GET d')))).toEqual([times(3, '$-1'), 0])
  expect(await subscriber.read(3)).toEqual(times(3, '*3 message __keyevent@0__:keymiss d'))
  await configure('')
})

test('reads that wait for one reply are answered by the next leader', async () => {
  const [leader, node] = [cluster.leaderOf('e'), forwarderOf('e')]
  const clients = await Promise.all([1, 2, 3].map(() => redisClient(node.server)))
  await clients[0]!.all('SET e kept')
  cluster.partition(leader, { silent: true })
  const first = clients[0]!.all('GET e', 'GET e')
  await expect.poll(() => node.server.partitions!.node.strong!.held.commandBytes, pollOptions).toBeGreaterThan(0)
  const later = clients.slice(1).map(({ all }) => all('GET e', 'GET e'))
  expect(await Promise.all([first, ...later])).toEqual(times(3, times(2, 'kept')))
  cluster.heal()
  await cluster.ready()
})
