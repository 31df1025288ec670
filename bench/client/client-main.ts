import { mkdtempSync, rmSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { freePort } from '@caskade/loadgen/testing'
import { open } from 'caskade'
import { Cluster, Redis } from 'ioredis'
import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { caskadePath, MeasuredServer, nodeFlags } from '../redis/measured-server.js'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'

const usage = `npm run -s bench:client -- [options]

Measures open('caskade://…') against ioredis with auto-pipelining, and against HTTP, at the same nodes: put and get of 100
bytes, by one caller and by 256 at a time. The clients take turns, and the best round of each counts.

  --nodes N     default 1. With more, ioredis is in cluster mode, and HTTP is left out
  --seconds N   of each measurement, default 1
  --rounds N    default 3
  --json        one JSON object per line instead of text
  --save        writes bench/results/client-N.json
`

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '3' },
    json: { type: 'boolean' },
    save: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const [nodes, seconds, rounds] = [Number(values.nodes), Number(values.seconds), Number(values.rounds)]
if (values.help || !(nodes >= 1 && seconds > 0 && rounds >= 1)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

type Subject = Record<'put' | 'get', (key: string) => Promise<unknown>>

const keys = Array.from({ length: 10_000 }, (_, i) => `user:${i}`)
const value = 'x'.repeat(100)
const directory = mkdtempSync(join(tmpdir(), 'caskade-bench-'))
process.once('exit', () => rmSync(directory, { recursive: true, force: true }))

async function startNode() {
  const [port, httpPort] = [await freePort(), await freePort()]
  const flags = [`--data-dir=${directory}`, `--resp-port=${port}`, `--http-port=${httpPort}`, '--peer-port=0']
  const command = [...nodeFlags, caskadePath, 'server', ...flags]
  const server = await MeasuredServer.start(port, process.execPath, command)
  return {
    port,
    httpPort,
    usage: async () => ({ cpuUs: server.cpuUs() }),
    [Symbol.asyncDispose]: () => server.stop('SIGKILL'),
  }
}

async function startCluster() {
  const cluster = await startCaskadeCluster(directory, nodes, 1000)
  return { ...cluster, port: cluster.anywhere[0]!.port, httpPort: undefined }
}

function overHttp(port: number): Subject {
  const options = {
    host: '127.0.0.1',
    port,
    agent: new Agent({ keepAlive: true, maxSockets: 32 }),
    headers: { 'content-type': 'application/json' },
  }
  const send = (method: string, key: string, body?: string) =>
    new Promise((resolve, reject) => {
      request({ ...options, method, path: `/api/v1/kv/${key}` }, (answer) => resolve(json(answer)))
        .on('error', reject)
        .end(body)
    })
  return { put: (key) => send('PUT', key, JSON.stringify({ value })), get: (key) => send('GET', key) }
}

await using servers = await (nodes === 1 ? startNode() : startCluster())
await using db = await open(`caskade://127.0.0.1:${servers.port}`)
await using plain = await open(`caskade://127.0.0.1:${servers.port}`, { retryWrites: false })
const pipelining = { enableAutoPipelining: true }
const redis = nodes === 1 ? new Redis(servers.port, pipelining) : new Cluster([servers.port], pipelining)
const subjects: Record<string, Partial<Subject>> = {
  caskade: { put: (key) => db.put(key, value), get: (key) => db.get(key) },
  'caskade, retryWrites off': { put: (key) => plain.put(key, value) },
  ioredis: { put: (key) => redis.set(key, value), get: (key) => redis.get(key) },
  ...(servers.httpPort && { HTTP: overHttp(servers.httpPort) }),
}
await Promise.all(keys.map((key) => db.put(key, value)))

async function measure(call: Subject['get'], callers: number) {
  const { cpuUs } = await servers.usage()
  const [startMs, own] = [performance.now(), process.cpuUsage()]
  let n = 0
  const caller = async () => {
    while (performance.now() < startMs + 1000 * seconds) await call(keys[n++ % keys.length]!)
  }
  await Promise.all(Array.from({ length: callers }, caller))
  const opsPerSec = Math.round((1000 * n) / (performance.now() - startMs))
  const { user, system } = process.cpuUsage(own)
  const perOp = (us: number) => Number((us / n).toFixed(1))
  return { opsPerSec, cpuUsPerOp: perOp(user + system), serverCpuUsPerOp: perOp((await servers.usage()).cpuUs - cpuUs) }
}

const best = new Map<string, { bench: string; subject: string } & Awaited<ReturnType<typeof measure>>>()
for (let round = 0; round < rounds; round++)
  for (const [operation, callers] of [
    ['put', 256],
    ['get', 256],
    ['put', 1],
    ['get', 1],
  ] as const)
    for (const [subject, { [operation]: call }] of Object.entries(subjects)) {
      if (call === undefined) continue
      const line = { bench: `client-${operation}-${callers}`, subject, ...(await measure(call, callers)) }
      if (line.opsPerSec > (best.get(line.bench + subject)?.opsPerSec ?? 0)) best.set(line.bench + subject, line)
    }
redis.disconnect()

const lines = [...best.values()]
const table = [
  ['', '', 'per second', 'µs of the client', 'µs of the nodes'],
  ...lines.map((line) => Object.values(line).map(String)),
]
console.log(values.json ? lines.map((line) => JSON.stringify(line)).join('\n') : textTable(table))
const command = `npm run -s bench:client -- ${process.argv.slice(2).join(' ')}`
if (values.save) saveResults(`client-${nodes}`, { command, settings: { nodes, seconds, rounds }, lines })
