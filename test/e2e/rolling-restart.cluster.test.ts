// Restarts each of three nodes behind the proxies of deploy/, while clients read and write both kinds of bucket.
import { once } from 'node:events'
import { Agent, type IncomingMessage, request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { freePorts } from '@caskade/loadgen/testing'
import { ServerProcess } from '@caskade/server/processes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { hasHaproxy, hasNginx, startHaproxy, startNginx } from './proxies.js'

const password = 'correct-horse'
const headers = { authorization: `Bearer ${password}`, 'content-type': 'application/json' }
type Ports = readonly { resp: number; http: number }[]

/** Returns the status and the body, or the error of the connection. */
async function ask(url: string, line: string, body?: object, agent: Agent | false = false): Promise<string> {
  const [method, path] = line.split(' ')
  const sent = request(`${url}/api/v1/${path}`, { method, headers, agent }).end(JSON.stringify(body))
  try {
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    return `${response.statusCode} ${await text(response)}`
  } catch (error) {
    return String(error)
  }
}

const requestsFor = (key: string): [string, object?][] => [
  [`PUT kv/${key}`, { value: 1 }],
  [`GET kv/${key}`],
  [`PUT kv/cart:${key}`, { value: 1 }],
  [`GET kv/cart:${key}`],
  ['POST kv/batch/write?atomic=false', { operations: [key, `${key}b`].map((each) => ({ key: each, value: 2 })) }],
  // Too long for the socket path.
  [`PUT kv/${key}`, { value: 'x'.repeat(70_000) }],
  [`DELETE kv/${key}`],
]

test.for([
  { name: 'nginx', isInstalled: hasNginx, start: (ports: Ports) => startNginx(ports.map(({ http }) => http)) },
  {
    name: 'haproxy',
    isInstalled: hasHaproxy,
    start: (ports: Ports) => startHaproxy(ports, password, (file) => file.replaceAll('inter 100ms', 'inter 1s')),
  },
])('a rolling restart behind $name fails no request', async ({ name, isInstalled, start }, { skip }) => {
  skip(!isInstalled, `it needs ${name}`)
  const directory = new TemporaryDirectory()
  const free = await freePorts(9)
  const ports = [0, 3, 6].map((at) => ({ resp: free[at]!, http: free[at + 1]!, peer: free[at + 2]! }))
  const nodes: ServerProcess[] = []
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.signal('SIGKILL')))
    directory[Symbol.dispose]()
  })
  async function startNode(index: number): Promise<void> {
    const { resp, http, peer } = ports[index]!
    const args = [`--password=${password}`, `--peer-port=${peer}`, '--partitions=16', '--request-timeout-ms=25000']
    if (index > 0) args.push(`--join=127.0.0.1:${ports[0]!.peer}`)
    const env = { CASKADE_TEST_CLOSE_GRACE_MS: '1000' }
    const options = { directory: join(directory.path, `${index}`), respPort: resp, httpPort: http, args, env }
    nodes[index] = await ServerProcess.spawn(options)
  }
  const untilComplete = () =>
    vi.waitFor(
      async () => {
        for (const { http } of ports) {
          expect(await ask(`http://127.0.0.1:${http}`, 'GET cluster')).toContain('has a leader and 3 copies')
          expect((await fetch(`http://127.0.0.1:${http}/readyz`)).status).toBe(200)
        }
      },
      { interval: 200 },
    )
  for (const index of ports.keys()) await startNode(index)
  await untilComplete()
  const proxy = await start(ports)
  expect(await ask(proxy.url, 'PUT buckets/cart:', { kind: 'multi-master', rule: 'lww' })).toMatch(/^200 /)

  const failures: string[] = []
  let [served, isOver] = [0, false]
  const clients = Array.from({ length: 16 }, async (_, id) => {
    // Some clients open a connection for each request.
    const agent = new Agent({ keepAlive: id % 4 > 0 })
    while (!isOver)
      for (const [line, body] of requestsFor(`key${id}`)) {
        const result = await ask(proxy.url, line, body, agent)
        if (result.startsWith('200 ')) served++
        else failures.push(`${line}: ${result}`)
      }
    agent.destroy()
  })
  try {
    for (const index of [1, 2, 0]) {
      const before = served
      await vi.waitUntil(() => served > before + 300)
      expect(await nodes[index]!.signal('SIGTERM')).toBe(0)
      await startNode(index)
      await untilComplete()
    }
  } finally {
    isOver = true
    await Promise.all(clients)
  }
  expect(failures.slice(0, 20), proxy.log.slice(-5000)).toEqual([])
})
