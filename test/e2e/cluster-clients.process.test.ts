import { execFile, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { slotOfKey } from '@caskade/engine'
import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import { Cluster } from 'ioredis'
import { createCluster } from 'redis'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// One cluster grows from one node to three, and loses one. The same two clients stay connected. The tests run in order.
const directory = new TemporaryDirectory()
const nodes: Node[] = []
const keys = Array.from({ length: 60 }, (_, i) => `key:${i}`).sort()
const hasTools = spawnSync('redis-benchmark', ['--version']).status === 0
let ioredis: Cluster
let redis: Awaited<ReturnType<typeof connectNodeRedis>>

const until = (check: () => unknown) => vi.waitFor(check, { timeout: 40_000, interval: 50 })
const slotOf = (key: string) => slotOfKey(Buffer.from(key), 0, key.length)
const json = async ({ http }: Node, path: string) =>
  JSON.parse(await (await fetch(`http://127.0.0.1:${http.port}/api/v1/${path}`)).text())

function start(name: string, config: Partial<NodeConfig> = {}): Promise<Node> {
  const ports = { respPort: 0, httpPort: 0, peerPort: 0 }
  const dataDir = join(directory.path, name)
  return startNode({ dataDir, machine: name, partitions: 8, requestTimeoutMs: 30_000, ...ports, ...config })
}

function connectNodeRedis(port: number) {
  // By default it looks for new leaders five seconds after it has lost a node.
  const options = {
    rootNodes: [{ url: `redis://127.0.0.1:${port}` }],
    topologyRefreshOnReconnectionAttemptStrategy: 100,
  }
  return createCluster(options)
    .on('error', () => {})
    .connect()
}

async function connect(port: number): Promise<RespClient> {
  const client = await RespClient.connect(port)
  onTestFinished(() => client.close())
  return client
}

function leaderOf(key: string): Node {
  const partitions = nodes[0]!.partitions!
  const { leader } = partitions.node.topology!.rows[partitions.of(Buffer.from(key), 0, key.length)]!.at(-1)!
  return nodes.find((node) => node.partitions!.node.member === leader)!
}

const keyOf = (node: number) => keys.find((key) => leaderOf(key) === nodes[node])!

/** Reads all keys with both clients, which must then know their leaders. */
async function readAtLeaders(): Promise<void> {
  for (const key of keys) expect([await ioredis.get(key), await redis.get(key)]).toEqual([key, key])
  for (const key of keys) {
    const address = `127.0.0.1:${leaderOf(key).clusterClientPort}`
    expect([ioredis.slots[slotOf(key)]![0], redis.slots[slotOf(key)]!.master.address]).toEqual([address, address])
  }
}

beforeAll(async () => {
  nodes.push(await start('a'))
  ioredis = new Cluster([{ port: nodes[0]!.resp.port }], { slotsRefreshTimeout: 30_000 }).on('error', () => {})
  redis = await connectNodeRedis(nodes[0]!.resp.port)
})

afterAll(async () => {
  ioredis.disconnect()
  redis.destroy()
  await Promise.all(nodes.map((node) => node.close()))
  directory[Symbol.dispose]()
})

test('a node that is alone has all slots', async () => {
  await ioredis.mset(keys.flatMap((key) => [key, key]))
  expect(await redis.mGet(keys)).toEqual(keys)
  const [id, port] = [await ioredis.cluster('MYID'), nodes[0]!.clusterClientPort]
  expect(await redis.clusterSlots()).toEqual([
    { from: 0, to: 16383, master: { host: '127.0.0.1', port, id }, replicas: [] },
  ])
  expect(await ioredis.cluster('KEYSLOT', '{foo}bar')).toBe(12182)
  expect(await ioredis.cluster('GETKEYSINSLOT', slotOf('key:7'), 5)).toEqual(['key:7'])
  const queued = ioredis
    .multi()
    .cluster('COUNTKEYSINSLOT', slotOf('key:7'))
    .cluster('GETKEYSINSLOT', slotOf('key:7'), 1)
  expect((await queued.exec())!.flat()).toEqual([null, 1, null, ['key:7']])
})

test('while two nodes join, pipelines and transactions keep their order, and the clients find the new leaders', async () => {
  let isGrown = false
  async function count(key: string): Promise<void> {
    for (let n = 0; !isGrown; n += 4) {
      const piped = await ioredis.pipeline().incr(key).get(key).exec()
      const queued = await ioredis.multi().get(key).incr(key).exec()
      expect([piped, queued].flat(2)).toEqual([null, n + 1, null, `${n + 1}`, null, `${n + 1}`, null, n + 2])
      expect(await redis.multi().get(key).incr(key).execAsPipeline()).toEqual([`${n + 2}`, n + 3])
      expect(await redis.multi().incr(key).get(key).exec()).toEqual([n + 4, `${n + 4}`])
      expect([await ioredis.get(key), await redis.get(key)]).toEqual([`${n + 4}`, `${n + 4}`])
      await delay(20)
    }
    await redis.del(key)
  }
  async function grow(): Promise<void> {
    for (const name of ['b', 'c']) nodes.push(await start(name, { join: [`127.0.0.1:${nodes[0]!.peers!.port}`] }))
    await until(() => {
      for (const { overview, topology } of nodes.map(({ partitions }) => partitions!.node)) {
        expect(overview!.members.map(({ leads }) => leads).sort()).toEqual([2, 3, 3])
        expect(overview!.spareNodes).toBe(1)
        expect(topology!.rows.flat().every(({ settled }) => settled)).toBe(true)
      }
    })
    isGrown = true
  }
  await Promise.all([grow(), ...['a', 'b', 'c'].map(count)])
  await until(readAtLeaders)
})

test('the Redis port never says MOVED, also after the commands of cluster clients', async () => {
  const client = await connect(nodes[0]!.resp.port)
  expect(stringsIn(await client.call('CLUSTER', 'SHARDS')).filter((each) => each === 'online')).toHaveLength(3)
  expect(await client.call('CLUSTER', 'INFO')).toMatch(/state:ok.*slots_ok:16384.*known_nodes:3/s)
  for (const name of ['READONLY', 'READWRITE', 'ASKING']) expect(await client.call(name)).toBe('+OK\r\n')
  for (const key of keys) expect(stringsIn(await client.call('GET', key))).toEqual([key])
  expect(await client.call('DBSIZE')).toBe(':60\r\n')
})

test('MOVED comes once in an epoch, and only for a single read', async () => {
  const client = await connect(nodes[0]!.clusterClientPort)
  const key = keyOf(1)
  const [get, set] = [`GET ${key}`, `SET ${key} ${key}`]
  const alone = [set, `GET ${keyOf(0)}`, `MGET ${key} ${keyOf(2)}`, `EVAL_RO return(1) 1 ${key}`]
  const withState = [`WATCH ${key}`, get, 'MULTI', get, 'EXEC', 'SELECT 1', get, 'SELECT 0']
  // After so many bytes, a single command may be the end of the same pipeline.
  const pipelines = [[get, set], [set, get], [get, 'PING'], new Array<string>(50).fill(set), [get]]
  for (const commands of [...[...alone, ...withState].map((command) => [command]), ...pipelines]) {
    client.send(Buffer.concat(commands.map((command) => encodeCommand(command.split(' ')))))
    expect((await client.replies(commands.length)).join(''), commands[0]).not.toMatch(/^-/m)
  }
  const epoch = () => nodes[0]!.partitions!.node.topology!.epoch
  const before = epoch()
  expect(await client.call('GET', key)).toBe(`-MOVED ${slotOf(key)} 127.0.0.1:${nodes[1]!.clusterClientPort}\r\n`)
  await delay(1050)
  const again = await client.call('GET', key)
  if (epoch() === before) expect(stringsIn(again)).toEqual([key])
})

test('a read is answered if a write of its key follows before the reply', async () => {
  const client = await connect(nodes[0]!.clusterClientPort)
  const key = `{${keyOf(1)}}new`
  await client.call('PING')
  client.send(encodeCommand(['GET', key]))
  // The node is in this process, and reads the socket between the two.
  setImmediate(() => setImmediate(() => client.send(encodeCommand(['DEL', key]))))
  expect(await client.replies(2)).toEqual(['$-1\r\n', ':0\r\n'])
})

test('commands may have keys of several nodes, and each key is listed once', async () => {
  const [a, b] = [keyOf(1), keyOf(2)]
  expect(await ioredis.mget(keys)).toEqual(keys)
  expect(await ioredis.eval('return redis.call("MGET", unpack(KEYS))', 2, a, b)).toEqual([a, b])
  expect(await redis.multi().rename(a, b).get(b).mSet([a, a, b, b]).exec()).toEqual(['OK', a, 'OK'])
  expect(await redis.dbSize()).toBe(60)
  expect((await redis.keys('*')).sort()).toEqual(keys)
  const scanned = await Promise.all(ioredis.nodes('master').map((node) => node.scanStream().toArray()))
  expect(scanned.flat(2).sort()).toEqual(keys)
})

test('any node counts and lists the keys of a slot', async () => {
  const client = await connect(nodes[0]!.resp.port)
  const key = keyOf(2)
  const slot = `${slotOf(key)}`
  await client.call('MSET', `{${key}}1`, '', `{${key}}2`, '')
  expect(await client.call('CLUSTER', 'COUNTKEYSINSLOT', slot)).toBe(':3\r\n')
  expect(stringsIn(await client.call('CLUSTER', 'GETKEYSINSLOT', slot, '2'))).toEqual([key, `{${key}}1`])
  expect(await client.call('CLUSTER', 'GETKEYSINSLOT', slot, '0')).toBe('*0\r\n')
  expect(await client.call('CLUSTER', 'GETKEYSINSLOT', slot, '-1')).toBe('-ERR Invalid slot or number of keys\r\n')
  expect(await client.call('CLUSTER', 'COUNTKEYSINSLOT', '16384')).toBe('-ERR Invalid slot\r\n')
})

test.skipIf(!hasTools)('redis-cli and redis-benchmark work in cluster mode', async () => {
  const run = async (line: string) => {
    const [program, ...args] = line.split(' ')
    const { stdout, stderr } = await promisify(execFile)(program!, args)
    return stdout + stderr
  }
  const { resp, clusterClientPort } = nodes[0]!
  for (const port of [resp.port, clusterClientPort])
    expect(await run(`redis-cli -c -p ${port} GET ${keyOf(1)}`)).toBe(`${keyOf(1)}\n`)
  expect(await run(`redis-cli --cluster check 127.0.0.1:${clusterClientPort}`)).toMatch(
    /All nodes agree.*All 16384 slots/s,
  )
  const printed = await run(`redis-benchmark --cluster -p ${resp.port} -t set,get,mset -n 300 -c 6 -q`)
  expect(printed).toMatch(/3 master nodes(.*requests per second){3}/s)
  expect(printed).not.toMatch(/error|warning/i)
})

test('when a node dies, the clients find the new leaders', async () => {
  await nodes[2]!.halt()
  expect(await Promise.all(keys.map((key) => ioredis.get(key)))).toEqual(keys)
  await until(readAtLeaders)
  const client = await connect(nodes[0]!.resp.port)
  const dead = `127.0.0.1:${nodes[2]!.clusterClientPort}@${nodes[2]!.peers!.port} master,fail`
  expect(await client.call('CLUSTER', 'NODES')).toContain(dead)
})

test('a node that restarts knows the addresses of a dead one, and the others learn its new ones', async () => {
  await nodes[1]!.halt()
  const advertised = {
    advertiseResp: 'b.example',
    advertiseHttp: '[2001:db8::2]:80',
    advertiseClusterClient: 'b.example:1',
  }
  const node = await start('b', advertised)
  nodes[1] = node
  expect((await json(node, 'cluster/slots')).epoch).toBeGreaterThan(0)
  await until(async () => {
    expect((await json(node, 'cluster')).nodes[2]).toMatchObject({ http: `127.0.0.1:${nodes[2]!.http.port}` })
    expect((await json(nodes[0]!, 'cluster/slots')).nodes).toMatchObject([
      { node: 1 },
      { resp: `b.example:${node.resp.port}`, http: '[2001:db8::2]:80', clusterClient: 'b.example:1' },
    ])
  })
})
