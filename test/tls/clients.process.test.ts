import { execFile, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { RespClient } from '@caskade/client/internal'
import { loadgenMain } from '@caskade/loadgen'
import { freePorts } from '@caskade/loadgen/testing'
import { type Node, startNode } from '@caskade/server'
import { caskadePath } from '@caskade/server/processes'
import { open } from 'caskade'
import { Cluster, Redis } from 'ioredis'
import { createClient, createCluster } from 'redis'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { hasChromium, showView, startBrowser } from '../page/browser.js'
import { openPage } from '../page/page-checks.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { makeCertificates } from './certificates.js'
import { Relay } from './relay.js'

// Three nodes with plain and TLS ports. They advertise a relay in front of each TLS port and each peer port. The tests run in order.
const [key, value, password] = ['known-key', 'known-value', 'known-password']
// Each partition has some. Consecutive numbers would reach only half of them.
const keys = Array.from({ length: 30 }, (_, i) => `${key}:${i ** 3}`)
const directory = new TemporaryDirectory()
const inside = (name: string) => join(directory.path, name)
const { files, pems, secret } = makeCertificates(inside('tls'))
const nodes: Node[] = []
const relays: Record<'resp' | 'clusterClient' | 'http' | 'peer', Relay>[] = []
const hasRedisCli = spawnSync('redis-cli', ['--version']).status === 0
const run = promisify(execFile)
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 50_000, interval: 100 })

const env = {
  ...process.env,
  CASKADE_PASSWORD: password,
  CASKADE_TLS_CA_FILE: files.caFile,
  CASKADE_TLS_CERT_FILE: files.certFile,
  CASKADE_TLS_KEY_FILE: files.keyFile,
}
const caskade = async (url: string, ...words: string[]) =>
  (await run(process.execPath, [caskadePath, ...words, '--url', url], { env })).stdout

async function respClient(port: number, tls?: typeof pems) {
  const client = await RespClient.connect(port, '127.0.0.1', 60_000, tls)
  onTestFinished(() => client.close())
  await client.call('AUTH', password)
  return client
}

beforeAll(async () => {
  const ports = await freePorts(12)
  const relayAt = (at: number) =>
    Relay.start(ports[at]!, [key, value, password, btoa(`default:${password}`), 'HTTP/1.1', '+OK\r\n'])
  for (const at of [0, 4, 8])
    relays.push({
      resp: await relayAt(at),
      clusterClient: await relayAt(at + 1),
      http: await relayAt(at + 2),
      peer: await relayAt(at + 3),
    })
  const starts = relays.map(({ resp, clusterClient, http, peer }, i) => {
    const [respPort, clusterClientPort, httpPort, peerPort] = ports.slice(4 * i)
    const advertised = {
      advertiseResp: resp.address,
      advertiseClusterClient: clusterClient.address,
      advertiseHttp: http.address,
    }
    return startNode({
      dataDir: inside(`node-${i}`),
      machine: `machine-${i}`,
      partitions: 8,
      requestTimeoutMs: 30_000,
      logLevel: 'trace',
      logFile: inside('log'),
      password,
      respPort: 0,
      httpPort: 0,
      peerPort,
      advertise: peer.address,
      join: relays.map((each) => each.peer.address),
      clusterSecret: { secrets: [secret] },
      tls: { ...files, clients: 'optional', respPort, clusterClientPort, httpPort, ...advertised },
    })
  })
  nodes.push(...(await Promise.all(starts)))
  await until(() => {
    for (const { partitions } of nodes) {
      expect(partitions!.node.overview).toMatchObject({ withoutLeader: 0, withFewerCopies: 0 })
      expect(partitions!.node.topology!.members.filter((each) => each.clientAddresses?.tls)).toHaveLength(3)
      expect(new Set(partitions!.node.topology!.rows.map((configs) => configs.at(-1)!.leader)).size).toBe(3)
    }
  })
})

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.halt()))
  for (const relay of relays.flatMap(Object.values)) relay.close()
  directory[Symbol.dispose]()
})

test('a relay finds what is sent as plain text', async () => {
  const relay = await Relay.start(nodes[0]!.resp.port, [key, value, password])
  onTestFinished(() => relay.close())
  await (await respClient(relay.port)).call('SET', key, value)
  expect(relay.found.size).toBe(3)
})

test('each client is told the ports of its own kind', async () => {
  const kinds = [
    {
      tls: pems,
      resp: relays.map(({ resp }) => resp.port),
      clusterClient: relays.map(({ clusterClient }) => clusterClient.port),
    },
    {
      resp: nodes.map(({ resp }) => resp.port),
      clusterClient: nodes.map(({ clusterClientPort }) => clusterClientPort),
    },
  ]
  for (const { tls, resp, clusterClient } of kinds) {
    const client = await respClient(clusterClient[0]!, tls)
    const portsIn = (reply: string, pattern: RegExp) =>
      new Set(Array.from(reply.matchAll(pattern), ([, port]) => Number(port)))
    let moved = ''
    await until(async () => {
      for (const each of keys) moved += await client.call('GET', each)
      expect(moved).toContain('-MOVED')
    })
    expect(clusterClient.slice(1)).toContain(Number(/-MOVED \d+ 127\.0\.0\.1:(\d+)/.exec(moved)![1]))
    await until(async () =>
      expect(portsIn(await client.call('CLUSTER', 'SLOTS'), /127\.0\.0\.1\r\n:(\d+)/g)).toEqual(new Set(clusterClient)),
    )
    const shards = await client.call('CLUSTER', 'SHARDS')
    expect(portsIn(shards, tls ? /\ntls-port\r\n:(\d+)/g : /\nport\r\n:(\d+)/g)).toEqual(new Set(clusterClient))
    expect(portsIn(await client.call('CLUSTER', 'NODES'), /:(\d+)@/g)).toEqual(new Set(clusterClient))
    expect(portsIn(await client.call('CASKADE.HELLO', ''), /127\.0\.0\.1:(\d+)/g)).toEqual(new Set(resp))
  }
})

test('ioredis and node-redis work alone and in cluster mode', async () => {
  const url = `rediss://:${password}@${relays[0]!.resp.address}`
  const socket = { tls: true, ...pems } as const
  const ioredis = [
    new Redis(url, { tls: pems }),
    new Cluster([{ host: '127.0.0.1', port: relays[0]!.resp.port }], {
      redisOptions: { password, tls: pems },
      slotsRefreshTimeout: 30_000,
    }),
  ]
  const nodeRedis = [
    await createClient({ url, socket }).connect(),
    await createCluster({ rootNodes: [{ url }], defaults: { password, socket } }).connect(),
  ]
  onTestFinished(() => {
    for (const client of ioredis) client.disconnect()
    for (const client of nodeRedis) client.destroy()
  })
  const clients: { set(key: string, value: string): Promise<unknown>; get(key: string): Promise<unknown> }[] = [
    ...ioredis,
    ...nodeRedis,
  ]
  for (const [i, client] of clients.entries()) {
    await Promise.all(keys.map((each) => client.set(each, `${value} ${i}`)))
    expect(await Promise.all(keys.map((each) => client.get(each)))).toEqual(keys.map(() => `${value} ${i}`))
  }
  const masters = (ioredis[1] as Cluster).nodes('master')
  expect((await Promise.all(masters.map((each) => each.keys(`${key}:*`)))).flat().sort()).toEqual(keys.toSorted())

  const subscriber = new Redis(`rediss://:${password}@${relays[1]!.resp.address}`, { tls: pems })
  onTestFinished(() => subscriber.disconnect())
  const message = new Promise((resolve) => subscriber.once('message', (_, text) => resolve(text)))
  await subscriber.subscribe(key)
  await ioredis[0]!.publish(key, value)
  expect(await message).toBe(value)
})

test.skipIf(!hasRedisCli)('redis-cli works, also with -c', async () => {
  const flags = ['--cacert', files.caFile, '--cert', files.certFile, '--key', files.keyFile, '--no-auth-warning']
  const cli = async (relay: Relay, ...words: string[]) =>
    (await run('redis-cli', ['-u', `rediss://default:${password}@${relay.address}`, ...flags, ...words])).stdout
  expect(await cli(relays[0]!.resp, 'SET', key, value)).toBe('OK\n')
  for (const { clusterClient } of relays) expect(await cli(clusterClient, '-c', 'GET', key)).toBe(`${value}\n`)
})

test('open() goes to the TLS port of each leader', async () => {
  const before = relays.map(({ resp }) => resp.bytes)
  await using db = await open(`caskades://:${password}@${relays[0]!.resp.address}`, { tls: pems, timeoutMs: 60_000 })
  const long = value.repeat(10_000)
  for (const each of keys) await db.put(each, long)
  for (const each of keys) expect((await db.get(each)) === long).toBe(true)
  for (const [i, { resp }] of relays.entries()) expect(resp.bytes - before[i]!).toBeGreaterThan(long.length)
  for (const each of keys) await db.put(each, value)
})

test('the commands work', async () => {
  const { resp, http } = relays[0]!
  const url = `https://${http.address}`
  await caskade(url, 'put', key, value)
  expect(await caskade(http.address, 'get', key)).toContain(value)
  writeFileSync(inside('records'), `${JSON.stringify({ key: `${key}:imported`, value })}\n`)
  await caskade(url, 'import', inside('records'))
  expect(await caskade(`caskades://${resp.address}`, 'export', '--http-tls-port', `${http.port}`)).toContain(
    `${key}:imported`,
  )
  // The command exits with 1 while the node is not ready, as on a busy machine.
  expect(await vi.waitFor(() => caskade(url, 'status'), { interval: 500 })).toMatch(/^TLS +Redis port \d+/m)
  const { findings, unchecked } = JSON.parse(await caskade(url, 'doctor', '-o', 'json'))
  expect([unchecked, findings.filter(({ topic }: { topic: string }) => /addresses|tls/.test(topic))]).toEqual([[], []])
  expect(await caskade(url, 'node', 'add', '--wait')).not.toBe('')
  expect(await caskade(url, 'bench', '--requests', '100', '--clients', '2')).toContain('http GET')
  await caskade(
    `caskades://${resp.address}`,
    'backup',
    'run',
    inside('target'),
    '--once',
    '--no-encryption',
    '--http-tls-port',
    `${http.port}`,
  )
  expect((await run(process.execPath, [caskadePath, 'backup', 'list', inside('target')])).stdout).toContain('1 base')
  const verdict = await caskade(
    url,
    'verify',
    '--seconds',
    '1',
    '--no-multi-master',
    '--request-timeout-ms',
    '30000',
    '-o',
    'json',
  )
  expect(JSON.parse(verdict).outcome).toBe('passed')
})

test.each(['resp', 'http'] as const)('the load generator works over %s', async (protocol) => {
  const words = `--protocol ${protocol} -t ${relays[1]![protocol].address} --key-prefix ${key}-${protocol} -r 200 -n 200 -c 2 --warmup 0`
  const more = [
    '--verify',
    '--timeout',
    '60s',
    '--fail-if',
    'errors>0',
    '--password',
    password,
    '--tls-ca-file',
    files.caFile,
  ]
  const lines: string[] = []
  const record = (line: string) => void lines.push(line)
  const output = { out: record, note: record, paint: { bold: String, dim: String, red: String, yellow: String } }
  expect(await loadgenMain([...words.split(' '), ...more], output, new AbortController().signal), `${lines}`).toBe(0)
})

test.skipIf(!hasChromium)('the admin page links to the TLS ports of the other nodes', async () => {
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const { page } = await openPage(browser, `https://${relays[0]!.http.address}`, {
    ignoreHTTPSErrors: true,
    login: ['default', password],
  })
  await showView(page, 'Ring')
  await page.getByRole('region', { name: 'Nodes' }).getByRole('button', { expanded: false }).last().click()
  const link = await page.getByRole('link', { name: /^127\.0\.0\.1:/ }).getAttribute('href')
  expect(relays.map(({ http }) => `https://${http.address}/`)).toContain(link)
})

test('no relay and no log has seen the key, the value or the password', () => {
  const all: Relay[] = relays.flatMap(Object.values)
  expect(all.flatMap(({ found }) => [...found])).toEqual([])
  for (const kind of ['resp', 'clusterClient', 'http', 'peer'] as const)
    expect(relays.reduce((sum, each) => sum + each[kind].bytes, 0)).toBeGreaterThan(10_000)
  expect(readFileSync(inside('log'), 'utf8')).not.toMatch(
    new RegExp(`${key}|${value}|${password}|${secret}|PRIVATE KEY`),
  )
})
