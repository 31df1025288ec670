import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { open } from 'caskade'
import { type CaskadeCluster, startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { keyOf } from '../cluster/cluster-load.js'
import { sum } from '../cluster/measured-cluster.js'
import { forSeconds, load, medianBy } from '../cluster/rounds.js'
import { cpuInTurns, type Round, type Subjects } from '../cpu-turns.js'
import { saveResults } from '../results-writer.js'

const usage = `npm run -s bench:history -- [options]

Measures what the history and its readers cost (Linux), as processor time of all threads for an operation. The subjects take
turns. cpuTimes is the time of all rounds of the subject, divided by that of the peer; ratio is its inverse.

  put       the package in a program: puts of 100-byte values, with close()
  cluster   three nodes: 70 % GET and 30 % SET in pipelines of 16. A reader gets all changes; only the nodes' time counts
  delay     from the time of a commit until a reader has it, at 10,000 operations a second

  --rows LIST          default put,cluster,delay
  --rounds N           default 5
  --seconds N          of a round of the cluster, default 2
  --against DIRECTORY  a built checkout of a release without history, as the peer of a cluster whose history is off
  --json               one JSON object per line instead of a table
  --save               writes bench/results/history.json
`

const flag = { type: 'boolean' } as const
const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: 'put,cluster,delay' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '2' },
    against: { type: 'string' },
    json: flag,
    save: flag,
    help: flag,
  },
})
const rows = values.rows.split(',')
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
if (values.help || !(rounds >= 1 && seconds > 0) || rows.some((row) => !/^(put|cluster|delay)$/.test(row))) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const keys = 200_000
const way = { pipeline: 16, connections: 48 }
const directory = mkdtempSync(join(tmpdir(), 'caskade-history-'))
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
const lines: object[] = []

function report(line: object): void {
  lines.push(line)
  if (values.json) console.log(JSON.stringify(line))
}

async function compare(bench: string, subjects: Subjects): Promise<void> {
  for (const line of await cpuInTurns(bench, subjects, rounds)) report(line)
}

function puts(hasHistory: boolean): Round {
  return async () => {
    const path = join(directory, 'put')
    const db = await open(path)
    if (hasHistory) await db.history(true)
    const value = Buffer.alloc(100, 'v')
    const before = process.cpuUsage()
    const n = 2 * keys
    for (let i = 0; i < n; i++) await db.put(keyOf((i * 7919) % keys), value)
    await db.close()
    const { user, system } = process.cpuUsage(before)
    rmSync(path, { recursive: true })
    return { cpuUs: user + system, n }
  }
}

/** Calls `got` with the time of commits until the signal. Resolves when it has begun. */
type Reader = (cluster: CaskadeCluster, signal: AbortSignal, got: (atMs: number) => void) => Promise<void>

const untilAborted = (signal: AbortSignal, read: () => Promise<void>): void =>
  void read().catch((error: unknown) => {
    if (!signal.aborted) throw error
  })

const readers: Record<string, Reader> = {
  async package({ processes }, signal, got) {
    const db = await open(`caskade://127.0.0.1:${processes[0]!.ports.resp}`)
    signal.addEventListener('abort', () => void db.close())
    const changes = db.watch({ since: new Date(), signal })
    untilAborted(signal, async () => {
      for await (const { cursor } of changes) got(Number.parseInt(cursor, 10))
    })
  },
  async http({ processes }, signal, got) {
    const { body } = await fetch(`http://127.0.0.1:${processes[0]!.ports.http}/api/v1/changes`, { signal })
    untilAborted(signal, async () => {
      for await (const chunk of body!)
        for (const [, ms] of Buffer.from(chunk)
          .toString('latin1')
          .matchAll(/"cursor":"(\d+)-/g))
          got(Number(ms))
    })
  },
}

function requests(cluster: CaskadeCluster, reader?: Reader): Round {
  return async () => {
    const ending = new AbortController()
    let read = 0
    await reader?.(cluster, ending.signal, () => read++)
    const before = await cluster.usage()
    const clients = await load(cluster, way, forSeconds(seconds))
    while (reader !== undefined && read < sum(clients.map(({ written }) => written))) await delay(5)
    const after = await cluster.usage()
    ending.abort()
    return { cpuUs: after.cpuUs - before.cpuUs, n: sum(clients.map(({ done }) => done)) }
  }
}

if (rows.includes('put')) await compare('history-put', { off: [puts(false)], on: [puts(true), 'off'] })

if (rows.some((row) => row !== 'put')) {
  const start = (name: string, checkout?: string) =>
    startCaskadeCluster(join(directory, name), 3, keys, 'strong', checkout)
  await using on = await start('on')
  const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{}' }
  const answer = await fetch(`http://127.0.0.1:${on.processes[0]!.ports.http}/api/v1/history`, put)
  if (!answer.ok) throw new Error(await answer.text())
  if (rows.includes('cluster')) {
    await using off = await start('off')
    await using against =
      values.against === undefined
        ? undefined
        : await start('against', resolve(process.env.INIT_CWD ?? '', values.against))
    await compare('history-cluster', {
      ...(against && { against: [requests(against)] }),
      off: [requests(off), 'against'],
      on: [requests(on), 'off'],
      'reader-package': [requests(on, readers.package), 'on'],
      'reader-http': [requests(on, readers.http), 'on'],
    })
  }
  for (const [name, reader] of rows.includes('delay') ? Object.entries(readers) : []) {
    const ending = new AbortController()
    const delays: number[] = []
    await reader(on, ending.signal, (atMs) => delays.push(Date.now() - atMs))
    await load(on, { ...way, perSecond: 10_000 }, forSeconds(2 * seconds))
    ending.abort()
    const p99Ms = delays.toSorted((a, b) => a - b)[Math.floor(delays.length * 0.99)]
    report({ bench: 'history-delay', subject: `reader-${name}`, medianMs: medianBy(delays, (ms) => ms), p99Ms })
  }
}

if (!values.json) console.table(lines)
if (values.save)
  saveResults('history', { command: 'npm run -s bench:history', settings: { rounds, seconds, keys, ...way }, lines })
