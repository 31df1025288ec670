import { spawn, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, RespClient } from '@caskade/loadgen/testing'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { expect, onTestFinished, test, vi } from 'vitest'

const password = 'correct-horse'
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 30_000, interval: 100 })

/** deploy/haproxy.cfg with the addresses of the test, and with more checks in a second. */
function exampleFor(cluster: TestCluster, respPort: number, httpPort: number): string {
  const httpPortOf = (node: string) => cluster.node(Number(node)).server.http.port
  return readFileSync(new URL('../../../deploy/haproxy.cfg', import.meta.url), 'utf8')
    .replace('10.0.0.100:7379', `127.0.0.1:${respPort}`)
    .replace('10.0.0.100:7380', `127.0.0.1:${httpPort}`)
    .replace(/10\.0\.0\.(\d):7379/g, (_, n) => `127.0.0.1:${cluster.node(Number(n)).port} port ${httpPortOf(n)}`)
    .replace(/10\.0\.0\.(\d):7380/g, (_, n) => `127.0.0.1:${httpPortOf(n)}`)
    .replaceAll('inter 1s', 'inter 100ms')
}

test('haproxy sends plain clients to the nodes that are ready', async ({ skip }) => {
  skip(spawnSync('haproxy', ['-v']).status !== 0, 'it needs haproxy')
  await using cluster = await createTestCluster({ nodes: 3, config: { password, requestTimeoutMs: 30_000 } })
  const [respPort, httpPort] = (await freePorts(2)) as [number, number]
  const path = join(cluster.directory, 'haproxy.cfg')
  // Checks from this machine need no password. So one of the two asks for a path that always does.
  writeFileSync(path, exampleFor(cluster, respPort, httpPort).replace('/livez', '/api/v1/status'))
  const haproxy = spawn('haproxy', ['-db', '-f', path], { env: { ...process.env, CASKADE_PASSWORD: password } })
  onTestFinished(() => void haproxy.kill('SIGKILL'))
  let log = ''
  haproxy.stderr.on('data', (chunk) => {
    log += chunk
  })

  /** Opens six connections. Returns one for each node that they have reached. */
  async function connections(): Promise<Map<number, RespClient>> {
    const found = new Map<number, RespClient>()
    for (let i = 0; i < 6; i++) {
      const client = await RespClient.connect(respPort)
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
    fetch(`http://127.0.0.1:${httpPort}${route}`, {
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
  log = ''
  await Promise.all([cluster.kill(1), cluster.kill(2)])
  await until(() => expect(log).toMatch(/'redis' has no server available/))
  await until(async () => expect(await reached()).toEqual([3]))
  await until(async () => expect((await get('/readyz')).status).toBe(503))
})
