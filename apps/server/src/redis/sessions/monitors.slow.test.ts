import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { pollOptions } from '../../testing/fixed-nodes.js'
import { redisClient } from '../../testing/redis-client.js'
import { hasReference, startReference } from '../../testing/reference-redis.js'
import { startRespServer } from '../../testing/resp-server-start.js'
import { createTestCluster } from '../../testing/test-cluster.js'
import { deployments, testNode } from '../../testing/test-node.js'
import { loggedIn, withOwnSecret } from '../../testing/user-clients.js'

/** Returns the MONITOR lines for these commands, without their timestamps and ports. */
async function linesFor(server: { resp: { port: number } }, commands: string[], protocol = 2): Promise<string[]> {
  const [monitor, client] = [await redisClient(server), await redisClient(server)]
  expect(await monitor.last(`HELLO ${protocol}`, 'MONITOR')).toBe('+OK')
  await client.all(...commands)
  await client.raw.call('ECHO', Uint8Array.from(Array(256).keys()))
  const lines: string[] = []
  while (!lines.at(-1)?.includes('ECHO')) lines.push(...(await monitor.read(1)))
  return lines.map((line) => line.replace(/^\+\d{10}\.\d{6} /, '').replace(/:\d+\]/, ']'))
}

const commands =
  `SET a 1, get a, MGET a b c d, RPUSH l 1, RPUSH l 2, LLEN l, HSET b f 1, HSET b g 1, INCR l, NOTHING, GET, CONFIG GET port,
  SELECT 2, MULTI, INCR a, PING, EXEC, MULTI, INCR a, DISCARD, WATCH a, INCR a, MULTI, INCR a, EXEC, BLPOP none 0.01, DBSIZE, PUBLISH news 1,
  EVAL return(redis.call('incr',KEYS[1])) 1 a, AUTH wrong, MULTI, MONITOR, EXEC`.split(/,\s+/)

test.skipIf(!hasReference)('the lines are those of Redis, alone and at each node of a cluster', async () => {
  const redis = await startReference()
  onTestFinished(() => redis.stop())
  const expected = await linesFor({ resp: redis }, commands)
  for (const protocol of [2, 3]) expect(await linesFor((await testNode()).node, commands, protocol)).toEqual(expected)
  const cluster = await createTestCluster()
  onTestFinished(() => cluster.close())
  for (const node of cluster.nodes)
    expect(await linesFor(node, commands)).toEqual(expected.filter((line) => !line.includes(' lua]')))
})

describe.each(deployments)('$where', ({ testNode }) => {
  test('no line has a password', async () => {
    const { node } = await testNode(withOwnSecret)
    const secret =
      `ACL SETUSER app on >hidden ~* +@all, AUTH app hidden, AUTH hidden, HELLO 2 AUTH app hidden, AUHT hidden,
      CONFIG SET requirepass hidden, ACL DRYRUN app AUTH hidden, COMMAND GETKEYS AUTH hidden, MIGRATE h 1 k 0 1 AUTH hidden,
      MULTI, AUTH app hidden, EXEC`.split(/,\s+/)
    const lines = await linesFor(node, secret)
    expect(lines).toContain('[0 127.0.0.1] "AUTH" "(redacted)" "(redacted)"')
    expect(lines.join()).not.toContain('hidden')
  })

  test.each(['-@admin', 'resetkeys ~own:*'])('a user with %s is closed, and refused', async (rules) => {
    const { node } = await testNode(withOwnSecret)
    const admin = await redisClient(node)
    await admin.all('ACL SETUSER app on nopass ~* +@all')
    const monitor = await loggedIn(node, 'app')
    expect(await monitor.last('MONITOR')).toBe('+OK')
    expect(await admin.last('CLIENT LIST')).toContain('flags=O')
    await admin.all(`ACL SETUSER app ${rules}`, 'SET a 1')
    expect(await monitor.raw.untilClosed()).toBe('')
    expect(await (await loggedIn(node, 'app')).last('MONITOR')).toMatch(/^-NOPERM/)
  })
})

test('a long line is cut, a script that runs again is shown once, and RESET ends it', async () => {
  const { node } = await testNode()
  const slow = "for\ti=1,3e6\tdo\tif(i==1)then\tredis.call('get','a')end\tend"
  const lines = await linesFor(node, [
    `SET a ${'x'.repeat(2 << 20)} GET`,
    'CONFIG SET lua-time-limit 1',
    `EVAL ${slow} 0`,
  ])
  expect(lines[0]!.slice(-60)).toMatch(/x\.\.\. \(1048582 more bytes\)" "\.\.\. \(1 more arguments\)"$/)
  expect(lines.map((line) => line.split('"')[1])).toEqual(['SET', 'EVAL', 'get', 'ECHO'])
  const { all } = await redisClient(node)
  expect(await all('MONITOR', 'RESET', 'PING', 'PING')).toEqual(['+OK', '+RESET', '+PONG', '+PONG'])
})

test('a reader that does not read is closed, and holds bounded memory until then', async () => {
  const started = await startRespServer({ limits: { subscriberBytesMax: 1 << 20 } })
  const [{ server }, client] = [started, await started.connect()]
  const socket = connect(Number(/tcp_port:(\d+)/.exec(await client.call('INFO'))![1]), '127.0.0.1').on(
    'error',
    () => {},
  )
  onTestFinished(() => void socket.destroy())
  socket.write('MONITOR\r\n')
  await once(socket, 'readable')
  for (let i = 0; i < 2000 && server.counters.slowReadersCut === 0; i++) {
    expect(await client.call('SET', 'a', 'x'.repeat(50_000))).toBe('+OK\r\n')
    expect(server.clientBytes).toBeLessThan(3 << 20)
  }
  expect(server.counters.slowReadersCut).toBe(1)
})

test('INFO has the rate of commands and the memory of the machine', async () => {
  const { last } = await redisClient((await testNode()).node)
  const fields = /total_system_memory:[1-9].*instantaneous_ops_per_sec:[1-9]/
  await vi.waitFor(async () => expect(await last('INFO')).toMatch(fields), pollOptions)
})
