import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { RespClient } from '@caskade/loadgen/testing'
import { createTestCluster } from '@caskade/server/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { hasHaproxy, portsOf, startHaproxy } from './proxies.js'

const password = 'correct-horse'
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 30_000, interval: 100 })

test('haproxy sends plain clients to the nodes that are ready', async ({ skip }) => {
  skip(!hasHaproxy, 'it needs haproxy')
  await using cluster = await createTestCluster({ nodes: 3, config: { password, requestTimeoutMs: 30_000 } })
  // Checks from this machine need no password. So one of the two asks for a path that always does.
  const haproxy = await startHaproxy(portsOf(cluster), password, (text) => text.replace('/livez', '/api/v1/status'))

  /** Opens six connections. Returns one for each node that they have reached. */
  async function connections(): Promise<Map<number, RespClient>> {
    const found = new Map<number, RespClient>()
    for (let i = 0; i < 6; i++) {
      const client = await RespClient.connect(haproxy.respPort)
      onTestFinished(() => client.close())
      await client.call('AUTH', password)
      const info = await client.call('INFO', 'server')
      found.set(cluster.nodes.find(({ port }) => info.includes(`tcp_port:${port}\r`))!.number, client)
    }
    return found
  }
  const reached = async () => [...(await connections()).keys()].sort()
  // During a failover, haproxy may take all nodes for down. A request of that moment can hang, so the test tries again.
  const get = (route: string) =>
    fetch(haproxy.url + route, {
      headers: { authorization: `Bearer ${password}` },
      signal: AbortSignal.timeout(3000),
    })

  await until(async () => expect(await reached()).toEqual([1, 2, 3]))
  const before = await connections()
  expect(await before.get(3)!.call('SET', 'greeting', 'hello')).toBe('+OK\r\n')

  // The node still accepts connections: only the health check can tell.
  cluster.partition(3)
  await before.get(3)!.untilClosed()
  await until(async () => expect(await reached()).toEqual([1, 2]))
  await until(async () => expect(await (await get('/api/v1/kv/greeting')).text()).toContain('hello'))
  cluster.heal()
  await until(async () => expect(await reached()).toContain(3))

  await cluster.ready()
  haproxy.log = ''
  await Promise.all([cluster.kill(1), cluster.kill(2)])
  await until(() => expect(haproxy.log).toMatch(/'redis' has no server available/))
  await until(async () => expect(await reached()).toEqual([3]))
  await until(async () => expect((await get('/readyz')).status).toBe(503))
})

const late = 'the event loop is 900 ms late (limit 500 ms)'

test.for([
  { reasons: ['the node is draining', late], state: 'NOLB' },
  { reasons: [late], state: 'NOLB' },
  { reasons: ['the node is cut off from the majority', late], state: 'DOWN' },
])('haproxy tells a node with $reasons that it is $state', async ({ reasons, state }, { skip }) => {
  skip(!hasHaproxy, 'it needs haproxy')
  const states: string[] = []
  const server = createServer(({ url, headers }, response) => {
    if (url === '/readyz') states.push(String(headers['x-haproxy-server-state']))
    response.writeHead(url === '/readyz' ? 503 : 200).end(JSON.stringify({ status: 'not ready', reasons }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  await startHaproxy(Array(3).fill({ resp: port, http: port }), password)
  // Three failed checks of each of the three servers would mark it as down.
  await until(() => expect(states.length).toBeGreaterThan(15))
  await until(() => expect(states.slice(-3)).toEqual(Array(3).fill(expect.stringMatching(`^${state};`))))
})
