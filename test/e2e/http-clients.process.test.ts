// Small requests of common clients, with their default headers, must not be handed over to node:http.
import { execFile, spawnSync } from 'node:child_process'
import { promisify } from 'node:util'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import axios from 'axios'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { hasHaproxy, hasNginx, httpPortsOf, portsOf, startHaproxy, startNginx } from './proxies.js'

const password = 'correct-horse'
const authorization = `Bearer ${password}`
const python = '/usr/bin/python3'
const env = { ...process.env, no_proxy: '*', NO_PROXY: '*' }
const linesOf = async (program: string, args: string[]): Promise<string[]> =>
  (await promisify(execFile)(program, args, { env })).stdout.trim().split('\n')

type Call = readonly [method: string, url: string, body?: object]
/** Sends the calls one after the other, and returns their statuses. */
type Client = (calls: readonly Call[]) => Promise<unknown[]>

const oneByOne =
  (send: (...call: Call) => Promise<unknown>): Client =>
  async (calls) => {
    const statuses: unknown[] = []
    for (const call of calls) statuses.push(await send(...call))
    return statuses
  }

const curl = (...login: string[]): Client =>
  oneByOne(async (method, url, body) => {
    const data = body === undefined ? [] : ['-H', 'content-type: application/json', '-d', JSON.stringify(body)]
    return (await linesOf('curl', ['-s', '-w', '\n%{http_code}', '-X', method, ...login, ...data, url])).at(-1)
  })

/** `sender`: a Python expression with the method `request`. */
const requests =
  (sender: string): Client =>
  (calls) => {
    const script = `import json, sys, requests
sender = ${sender}
for method, url, *body in json.loads(sys.argv[1]):
    print(sender.request(method, url, json=body[0] if body else None, auth=('default', sys.argv[2])).status_code)`
    return linesOf(python, ['-c', script, JSON.stringify(calls), password])
  }

const hasCurl = spawnSync('curl', ['--version']).status === 0
const hasRequests = spawnSync(python, ['-c', 'import requests']).status === 0
const clients: [name: string, client: Client, isInstalled: boolean][] = [
  ['curl with Bearer', curl('-H', `authorization: ${authorization}`), hasCurl],
  ['curl with Basic', curl('-u', `default:${password}`), hasCurl],
  [
    'fetch',
    oneByOne(async (method, url, body) => {
      const headers = { authorization, ...(body && { 'content-type': 'application/json' }) }
      const response = await fetch(url, { method, headers, ...(body && { body: JSON.stringify(body) }) })
      return response.text().then(() => response.status)
    }),
    true,
  ],
  [
    'axios',
    oneByOne(
      async (method, url, data) =>
        (await axios({ method, url, data, headers: { authorization }, proxy: false })).status,
    ),
    true,
  ],
  ['Python requests', requests('requests'), hasRequests],
  ['a Session of Python requests', requests('requests.Session()'), hasRequests],
]

function callsAt(url: string): Call[] {
  const kv = `${url}/api/v1/kv`
  const operations = ['a', 'b'].map((key) => ({ key, value: 'v'.repeat(100) }))
  return [
    ['PUT', `${kv}/users/ada`, { value: { name: 'Ada' } }],
    ['GET', `${kv}/users/ada`],
    ['DELETE', `${kv}/users/ada`],
    ['POST', `${kv}/batch/write`, { operations }],
    ['POST', `${kv}/batch/write?atomic=false`, { operations }],
    ['POST', `${kv}/batch`, { keys: ['a', 'b'] }],
    ['POST', `${kv}/batch?atomic=false`, { keys: ['a', 'b'] }],
  ]
}

let cluster: TestCluster
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, config: { password, requestTimeoutMs: 30_000 } })
})
afterAll(() => cluster.close())

async function directRequests(): Promise<number> {
  let count = 0
  for (const { url } of cluster.nodes) {
    const metrics = await (await fetch(`${url}/metrics`)).text()
    count += Number(/^caskade_http_direct_requests_total\S* (\d+)/m.exec(metrics)![1])
  }
  return count
}

const variants: [name: string, start: () => Promise<{ url: string }>, isInstalled: boolean][] = [
  ['directly', async () => cluster, true],
  ['through haproxy', () => startHaproxy(portsOf(cluster), password), hasHaproxy],
  ['through nginx', () => startNginx(httpPortsOf(cluster)), hasNginx],
]

describe.each(variants)('%s', (_variant, start, hasProxy) => {
  test.for(clients)('small requests of %s stay on the fast path', async ([, client, hasClient], { skip }) => {
    skip(!hasProxy || !hasClient, 'the proxy or the client is not installed')
    const { url } = await start()
    // nginx shares these connections with the next client.
    for (const _ of cluster.nodes) await (await fetch(`${url}/livez`)).text()
    const calls = callsAt(url)
    const before = await directRequests()
    expect((await client(calls)).map(Number)).toEqual(calls.map(() => 200))
    expect((await directRequests()) - before).toBe(calls.length)
  })
})
