import { realRuntime } from '@caskade/engine/internal'
import { expect, onTestFinished, test } from 'vitest'
import type { Node } from '../../node.js'
import { CommandTable } from '../../redis/commands/command-table.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'
import { rawExchange, testNode } from '../../testing/test-node.js'

const getMasterAddress = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster'
const portOf = (node: Node): number => node.sentinelPorts.plain!
const sentinelClient = (node: Node) => redisClient({ resp: { port: portOf(node) } })

test('the port is off by default, and its other settings need it', async () => {
  expect((await testNode()).node.sentinelPorts).toEqual({})
  for (const config of [{ sentinelPassword: 'word' }, { advertiseSentinel: 'db.test' }])
    await expect(testNode(config)).rejects.toThrow('needs --sentinel-port')
  const tls = { certFile: 'node.crt', keyFile: 'node.key', closesPlainPorts: true }
  await expect(testNode({ sentinelPort: 0, tls })).rejects.toThrow('use --sentinel-tls-port')
})

test('it answers as a Sentinel without the password of the node, in both protocols', async () => {
  const { node } = await testNode({ sentinelPort: 0, password: 'secret' })
  const { all, last } = await sentinelClient(node)
  expect(await all(getMasterAddress, 'ROLE', 'SENTINEL SENTINELS mymaster')).toEqual([
    `*2 127.0.0.1 ${node.resp.port}`,
    '*2 sentinel *1 mymaster',
    '*0',
  ])
  expect(await last('INFO')).toMatch(new RegExp(`redis_mode:sentinel .*address=127.0.0.1:${node.resp.port},`))
  expect(await last('HELLO 3 AUTH app any SETNAME me')).toMatch(/^%6 .* proto :3 .* mode sentinel /)
  expect(await all('CLIENT GETNAME', 'CLIENT SETINFO lib-name x', 'SUBSCRIBE a', 'PING', 'UNSUBSCRIBE')).toEqual([
    'me',
    '+OK',
    '>3 subscribe a :1',
    '+PONG',
    '>3 unsubscribe a :0',
  ])
  expect(await last('SENTINEL MASTER mymaster')).toMatch(/^%9 name mymaster /)
  for (const reply of await all(
    'SENTINEL',
    'SENTINEL MASTER',
    'SENTINEL FAILOVER mymaster',
    'AUTH',
    'HELLO 4',
    'HELLO 3 AUTH a',
    'CLIENT',
    'SUBSCRIBE',
  ))
    expect(reply).toMatch(/^-/)
  expect(await rawExchange(portOf(node), 'PING\r\n'.repeat(20_000), 'QUIT\r\n')).toBe(
    `${'+PONG\r\n'.repeat(20_000)}+OK\r\n`,
  )
})

test('no key, channel or keyspace event is reachable, even with the password of the node', async () => {
  const { node } = await testNode({ sentinelPort: 0, password: 'secret', keyspaceEvents: 'KEA' })
  const [sentinel, redis] = [await sentinelClient(node), await redisClient(node)]
  await sentinel.all('AUTH secret')
  const own = /^(?:sentinel.*|auth|hello|ping|echo|quit|info|role|p?(?:un)?subscribe|client\|setname)$/
  for (const { fullName } of new CommandTable().numbered)
    if (!own.test(fullName)) expect(await sentinel.last(`${fullName.replace('|', ' ')} a`)).toMatch(/^-ERR unknown /)
  expect(await sentinel.last('INFO everything')).not.toMatch(/keyspace|directory/i)
  await sentinel.all('PSUBSCRIBE *', 'SUBSCRIBE news', 'SUBSCRIBE __keyspace@0__:a')
  expect(await redis.all('AUTH secret', 'SET a 1', 'PUBLISH news x', 'PUBLISH +sdown x')).toEqual([
    '+OK',
    '+OK',
    ':0',
    ':0',
  ])
  expect(await sentinel.last('PING')).toBe('*2 pong')
})

test('each password opens only its own port', async () => {
  const { node } = await testNode({ sentinelPort: 0, password: 'secret', sentinelPassword: 'word' })
  for (const login of ['AUTH word', 'AUTH default word', 'HELLO 3 AUTH default word']) {
    const { all, last } = await sentinelClient(node)
    for (const reply of await all('AUTH secret', 'AUTH other word', 'HELLO 3 AUTH default secret'))
      expect(reply).toMatch(/^-WRONGPASS /)
    for (const reply of await all(getMasterAddress, 'HELLO 3', 'INFO', 'PSUBSCRIBE *'))
      expect(reply).toMatch(/^-NOAUTH /)
    expect(await last(login, getMasterAddress)).toBe(`*2 127.0.0.1 ${node.resp.port}`)
  }
  expect(await (await redisClient(node)).last('AUTH word')).toMatch(/^-WRONGPASS /)
})

test('commands and subscriptions are bounded', async () => {
  const { node } = await testNode({ sentinelPort: 0 })
  for (const bytes of ['*65\r\n', '*1\r\n$20000\r\n', 'x'.repeat(17_000), '*1\r\n!\r\n'])
    expect(await rawExchange(portOf(node), bytes)).toMatch(/^-ERR Protocol error/)
  const { all } = await sentinelClient(node)
  for (const reply of await all(`SUBSCRIBE ${[...Array(33).keys()].join(' ')}`, `PSUBSCRIBE ${'*'.repeat(257)}`))
    expect(reply).toMatch(/^-ERR .* 32 subscriptions/)
})

test('connections do not use up those of the Redis port, and end if they do not log in', async () => {
  let skippedMs = 0
  const runtime = { ...realRuntime, nowMs: () => realRuntime.nowMs() + skippedMs }
  const { node } = await testNode({ sentinelPort: 0, sentinelPassword: 'word', maxClients: 2, runtime })
  const [known, unknown] = [await sentinelClient(node), await sentinelClient(node)]
  await Promise.all([known.all('AUTH word'), unknown.all('PING')])
  expect(await rawExchange(portOf(node))).toMatch(/^-ERR max number of clients/)
  expect(await (await redisClient(node)).last('PING')).toBe('+PONG')
  skippedMs = 31_000
  expect(await unknown.read(1)).toEqual([])
  expect(await known.last('PING')).toBe('+PONG')
})

test('nodes name the Sentinel ports of those that have one', async () => {
  const configs = [{ sentinelPort: 0 }, { sentinelPort: 0, advertiseSentinel: 'two.test:26379' }, {}]
  const cluster = await createTestCluster({ nodes: 3, partitions: 1, config: (node) => configs[node - 1]! })
  onTestFinished(() => cluster.close())
  const [one, two] = [await sentinelClient(cluster.node(1).server), await sentinelClient(cluster.node(2).server)]
  const listSentinels = 'SENTINEL SENTINELS mymaster'
  await expect.poll(() => one.last(listSentinels)).toMatch(/^\*1 .* ip two.test port 26379 /)
  expect(await one.last('SENTINEL MASTERS')).toMatch(/num-other-sentinels 1$/)
  await cluster.kill(1)
  await expect.poll(() => two.last(listSentinels)).toMatch(/^\*1 .* s_down,sentinel$/)
  await cluster.restart(1)
  await expect.poll(() => two.last(listSentinels)).toContain(`ip 127.0.0.1 port ${portOf(cluster.node(1).server)} `)
})

test('any pattern hears of a switch, and the node that is cut off hangs up until it is back', async () => {
  const cluster = await createTestCluster({ nodes: 3, partitions: 1, config: { sentinelPort: 0 } })
  onTestFinished(() => cluster.close())
  const old = cluster.leaderOf('any')
  const other = await sentinelClient(cluster.nodes.find((node) => node !== old)!.server)
  await expect.poll(() => other.last(getMasterAddress)).toBe(`*2 127.0.0.1 ${old.port}`)
  await other.all('PSUBSCRIBE +sw*')
  cluster.partition(old)
  expect((await other.read(1))[0]).toContain(`*4 pmessage +sw* +switch-master mymaster 127.0.0.1 ${old.port} `)
  const queryOld = () => rawExchange(portOf(old.server), `${getMasterAddress}\r\nQUIT\r\n`)
  await expect.poll(queryOld).toBe('')
  cluster.heal()
  await expect.poll(queryOld).toMatch(/^\*2/)
})
