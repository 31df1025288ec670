import { describe, expect, onTestFinished, test } from 'vitest'
import { RespServer } from '../../resp/resp-server.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { fixedNodes, untilHealthy } from '../../testing/fixed-nodes.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, testNode } from '../../testing/test-node.js'

const getMasterAddress = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster'
const requests = [getMasterAddress, 'SENTINEL MASTERS', 'SENTINEL MASTER mymaster']
const noMaster = ['*-1', '*0', expect.stringMatching(/^-TRYAGAIN /)]

test('a node alone names itself, in both protocols', async () => {
  const { node } = await testNode()
  const redis = await redisClient(node)
  const fields = `name mymaster ip 127.0.0.1 port ${node.resp.port} runid \\w{40} flags master .* num-other-sentinels 0$`
  expect(await redis.last(getMasterAddress)).toBe(`*2 127.0.0.1 ${node.resp.port}`)
  expect(await redis.last('SENTINEL MASTERS')).toMatch(new RegExp(`^\\*1 \\*18 ${fields}`))
  expect(await redis.last('HELLO 3', 'SENTINEL MASTER mymaster')).toMatch(new RegExp(`^%9 ${fields}`))
  for (const list of ['SENTINELS', 'REPLICAS', 'SLAVES'])
    expect(await redis.last(`SENTINEL ${list} mymaster`)).toBe('*0')
  expect(await redis.last('ROLE')).toBe('*3 master :0 *0')
})

test('the name is a setting, and the address is the advertised one', async () => {
  const redis = await redisClient((await testNode({ sentinelName: 'shop', advertiseResp: 'db.test:6379' })).node)
  expect(await redis.all('SENTINEL GET-MASTER-ADDR-BY-NAME shop', getMasterAddress)).toEqual(['*2 db.test 6379', '*-1'])
  expect(await redis.last('SENTINEL MASTER mymaster')).toMatch(/^-ERR No such master .* shop$/)
})

test('a node on all addresses names the one that was reached, to a user who may ask', async () => {
  const { node } = await testNode({ respHost: '0.0.0.0', password: 'secret' })
  const redis = await redisClient(node)
  expect(await redis.last(getMasterAddress)).toMatch(/^-NOAUTH /)
  const login = ['AUTH secret', 'ACL SETUSER few on >word +sentinel -sentinel|failover', 'AUTH few word']
  expect(await redis.all(...login, getMasterAddress)).toEqual(['+OK', '+OK', '+OK', `*2 127.0.0.1 ${node.resp.port}`])
  expect(await redis.last('SUBSCRIBE +switch-master')).toMatch(/^-NOPERM /)
})

describe.each(deployments)('$where', ({ testNode }) => {
  test('MULTI may ask, a script may not, and no client can announce a switch', async () => {
    const { node } = await testNode()
    const [redis, subscriber] = [await redisClient(node), await redisClient(node)]
    for (const write of ['SET a 1', 'MSET a 1 b 2'])
      expect(await redis.last('MULTI', write, getMasterAddress, 'ROLE', 'EXEC')).toMatch(
        /^\*3 \+OK \*2 127.0.0.1 \d+ \*3 master/,
      )
    expect(await redis.last("EVAL return(redis.call('sentinel','masters')) 1 a")).toMatch(/^-.*not allowed/)
    await subscriber.all('SUBSCRIBE +switch-master')
    expect(await redis.last('PUBLISH +switch-master forged')).toBe(':0')
    expect(await subscriber.last('PING')).toBe('*2 pong')
  })
})

test('a master that is cut off names nobody, and only the other side announces a switch', async () => {
  const cluster = await createTestCluster({ nodes: 3, partitions: 1 })
  onTestFinished(() => cluster.close())
  const old = cluster.leaderOf('any')
  const others = cluster.nodes.filter((node) => node !== old)
  const [atOld, atOther] = [await redisClient(old.server), await redisClient(others[0]!.server)]
  await expect.poll(() => atOther.last(getMasterAddress)).toBe(`*2 127.0.0.1 ${old.port}`)
  for (const redis of [atOld, atOther])
    await expect.poll(() => redis.last('SENTINEL SENTINELS mymaster')).toMatch(/^\*2 /)
  const subscribers = await Promise.all(cluster.nodes.map(({ server }) => redisClient(server)))
  for (const each of subscribers)
    await each.all('HELLO 3', 'SUBSCRIBE +switch-master', 'PSUBSCRIBE [-+]sdown', 'PSUBSCRIBE *')

  const lettuce = await redisClient(others[0]!.server)
  await lettuce.all('CLIENT SETINFO lib-name Lettuce(spring-data-redis)', 'PSUBSCRIBE *')
  const [cutOff] = subscribers.splice(cluster.nodes.indexOf(old), 1)

  cluster.partition(old)
  const from = `mymaster 127.0.0.1 ${old.port}`
  for (const each of subscribers) {
    const received: string[] = []
    while (!received.at(-1)?.startsWith('>3')) received.push(...(await each.read(1)))
    expect(received[0]).toBe(`>4 pmessage [-+]sdown +sdown master ${from}`)
    expect(others.map(({ port }) => `>3 message +switch-master ${from} 127.0.0.1 ${port}`)).toContain(received.at(-1))
    expect(received.join()).not.toContain('pmessage *')
  }
  expect((await lettuce.read(1))[0]).toContain(`*4 pmessage * +switch-master ${from} `)
  await expect.poll(() => atOld.all(...requests)).toEqual(noMaster)
  expect(await cutOff!.read(1)).toEqual([`>4 pmessage [-+]sdown +sdown master ${from}`])
  expect(await cutOff!.last('PING')).toBe('+PONG')
  expect(others.map(({ port }) => `*2 127.0.0.1 ${port}`)).toContain(await atOther.last(getMasterAddress))
  expect(await atOther.last('SENTINEL SENTINELS mymaster')).toMatch(
    new RegExp(`port ${old.port} runid \\w+ flags s_down,`),
  )

  cluster.heal()
  await expect
    .poll(async () => (await atOld.last(getMasterAddress)) === `*2 127.0.0.1 ${cluster.leaderOf('any').port}`)
    .toBe(true)
})

test('a node that is cut off closes the connections that it cannot serve, after their replies', async () => {
  const cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 1000 } })
  onTestFinished(() => cluster.close())
  const connect = () => redisClient(cluster.node(1).server)
  const [idle, subscriber, listener, blocked] = [await connect(), await connect(), await connect(), await connect()]
  await Promise.all([subscriber.all('SUBSCRIBE news'), listener.all('SUBSCRIBE +switch-master')])
  const popped = blocked.all('BLPOP jobs 0')
  await expect.poll(() => idle.last('INFO clients')).toContain('blocked_clients:1')
  const inFlight = await connect()
  cluster.partition(1, { silent: true })
  expect(await inFlight.last('BLPOP other 0')).toMatch(/^-(?:TRYAGAIN|UNCERTAIN) /)
  await expect.poll(() => idle.all(...requests)).toEqual(noMaster)
  const pipelines = [
    ['SET a 1', 'PING', 'GET a'],
    ['MSET a 1 b 2'],
    Array<string>(500).fill(`SET a ${'x'.repeat(996)}`),
    ['MULTI', 'INCR a', 'EXEC'],
    ['MULTI', 'INCR a', 'INCR b', 'EXEC'],
    ['WATCH a'],
    ["EVAL return(redis.call('incr','a')) 1 a"],
    ['BLPOP a 0'],
    ['SCAN 0'],
    ['DBSIZE'],
  ]
  await Promise.all(
    pipelines.map(async (commands) => {
      const redis = await connect()
      expect((await redis.all(...commands))[commands.length - 1], commands[0]).toMatch(/^-(?:TRYAGAIN|UNCERTAIN) /)
      expect(await redis.all('PING'), commands[0]).toEqual([])
    }),
  )
  expect((await popped)[0]).toMatch(/^-(?:TRYAGAIN|UNCERTAIN) /)
  for (const each of [subscriber, blocked, inFlight]) expect(await each.read(1)).toEqual([])
  expect([await idle.last('PING'), await listener.last('PING')]).toEqual(['+PONG', '*2 pong'])
})

test('a node finds that it reaches no quorum before its failure detector does', async () => {
  const cluster = await createTestCluster({ nodes: 3 })
  onTestFinished(() => cluster.close())
  const [first, second] = [1, 2].map((number) => cluster.node(number).server.clusterParts!.localMember)
  await expect.poll(() => first!.reachesQuorum()).toBe(true)
  cluster.partition(1, { silent: true })
  expect(first!.isInMinority).toBe(false)
  expect(await first!.reachesQuorum()).toBe(false)
  await expect.poll(() => second!.reachesQuorum()).toBe(true)
})

test('a member that has lost its data names nobody', async () => {
  const { start, peer, empty } = await fixedNodes()
  const join = [0, 1, 2].map(peer)
  const nodes = await Promise.all([0, 1, 2].map((i) => start(i, { join })))
  for (const node of nodes) await untilHealthy(node, [1, 2, 3])
  await nodes[1]!.halt()
  empty(1)
  const redis = await redisClient(await start(1))
  await expect.poll(() => redis.all(...requests)).toEqual(noMaster)
})

test('a client that came before its node began to refuse all clients is disconnected after its first error', async () => {
  const server = new RespServer({ store: (await testNode()).node.store })
  onTestFinished(() => server.close(0))
  const resp = await server.listen(0, '127.0.0.1')
  const early = await redisClient({ resp })
  await early.all(getMasterAddress)
  server.refuseClients('lost')
  expect(await early.all('GET a', 'GET a')).toEqual(['-MISCONF lost'])
  expect(await (await redisClient({ resp })).all('GET a', getMasterAddress)).toEqual(['-MISCONF lost', '*-1'])
})
