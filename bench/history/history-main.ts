import { setTimeout as delay } from 'node:timers/promises'
import { open } from 'caskade'
import { type CaskadeCluster, startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { keyOf } from '../cluster/cluster-load.js'
import { forSeconds, load } from '../cluster/rounds.js'
import {
  type CpuRound,
  cpuInTurns,
  median,
  option,
  startBench,
  sum,
  temporaryDirectory,
  timed,
} from '../runner/index.js'

const { options, report, save } = startBench('history', {
  rows: option.someOf(['put', 'cluster', 'delay', 'buckets'], 'what is measured'),
  rounds: option.count(5, 'after one to warm up'),
  seconds: option.amount(2, 'of a round of the cluster'),
  against: option.checkout('as the peer of a cluster whose history is off'),
})
const { rows, rounds, seconds, against: checkout } = options

const keys = 200_000
const shape = { pipeline: 16, connections: 48 }

function puts(hasHistory: boolean): CpuRound {
  return async () => {
    using directory = temporaryDirectory()
    const db = await open(directory.path)
    if (hasHistory) await db.history(true)
    const value = Buffer.alloc(100, 'v')
    const n = 2 * keys
    const { cpuUs } = await timed(async () => {
      for (let i = 0; i < n; i++) await db.put(keyOf((i * 7919) % keys), value)
      await db.close()
    })
    return { cpuUs, n }
  }
}

/** Calls `got` with the time of commits until the signal. Resolves when it has begun. */
type Reader = (cluster: CaskadeCluster, signal: AbortSignal, got: (atMs: number) => void) => Promise<void>

const untilAborted = (signal: AbortSignal, read: () => Promise<void>): void =>
  void read().catch((error: unknown) => {
    if (!signal.aborted) throw error
  })

/** `times` finds the time of each event. */
const httpReader =
  (times: RegExp, query: string): Reader =>
  async ({ processes }, signal, got) => {
    const { body } = await fetch(`http://127.0.0.1:${processes[0]!.ports.http}/api/v1/changes${query}`, { signal })
    untilAborted(signal, async () => {
      for await (const chunk of body!)
        for (const [, ms] of Buffer.from(chunk).toString('latin1').matchAll(times)) got(Number(ms))
    })
  }

const readers: Record<string, Reader> = {
  async package({ processes }, signal, got) {
    const db = await open(`caskade://127.0.0.1:${processes[0]!.ports.resp}`)
    signal.addEventListener('abort', () => void db.close())
    const changes = db.watch({ since: new Date(), signal })
    untilAborted(signal, async () => {
      for await (const { cursor } of changes) got(Number.parseInt(cursor, 10))
    })
  },
  http: httpReader(/"cursor":"(\d+)-/g, ''),
}

function requests(cluster: CaskadeCluster, reader?: Reader): CpuRound {
  return async () => {
    const ending = new AbortController()
    let read = 0
    await reader?.(cluster, ending.signal, () => read++)
    const before = await cluster.usage()
    const clients = await load(cluster, shape, forSeconds(seconds))
    while (reader !== undefined && read < sum(clients.map(({ written }) => written))) await delay(5)
    await published(cluster)
    const after = await cluster.usage()
    ending.abort()
    return { cpuUs: after.cpuUs - before.cpuUs, n: sum(clients.map(({ done }) => done)) }
  }
}

async function delays(
  cluster: CaskadeCluster,
  reader: Reader,
): Promise<{ medianMs: number; p99Ms: number | undefined }> {
  const ending = new AbortController()
  const found: number[] = []
  await reader(cluster, ending.signal, (atMs) => found.push(Date.now() - atMs))
  await load(cluster, { ...shape, perSecond: 10_000 }, forSeconds(2 * seconds))
  ending.abort()
  return { medianMs: median(found), p99Ms: found.toSorted((a, b) => a - b)[Math.floor(found.length * 0.99)] }
}

/** Waits until the history has all multi-master writes, whose cost would otherwise be left out. */
async function published({ processes }: CaskadeCluster): Promise<void> {
  for (; ; await delay(20)) {
    const response = await fetch(`http://127.0.0.1:${processes[0]!.ports.http}/api/v1/history`)
    if (!((await response.json()) as { multiMaster?: { unpublishedMs: number } }).multiMaster?.unpublishedMs) return
  }
}

if (rows.includes('put'))
  report(...(await cpuInTurns('history-put', rounds, { off: [puts(false)], on: [puts(true), 'off'] })))

if (rows.includes('cluster') || rows.includes('delay')) {
  await using on = await startCaskadeCluster(3, keys)
  await on.processes[0]!.put('history', {})
  if (rows.includes('cluster')) {
    await using off = await startCaskadeCluster(3, keys)
    await using against = checkout === undefined ? undefined : await startCaskadeCluster(3, keys, { checkout })
    const compared = await cpuInTurns('history-cluster', rounds, {
      ...(against && { against: [requests(against)] }),
      off: [requests(off), 'against'],
      on: [requests(on), 'off'],
      'reader-package': [requests(on, readers.package), 'on'],
      'reader-http': [requests(on, readers.http), 'on'],
    })
    report(...compared)
  }
  for (const [name, reader] of rows.includes('delay') ? Object.entries(readers) : [])
    report({ bench: 'history-delay', subject: `reader-${name}`, ...(await delays(on, reader)) })
}

if (rows.includes('buckets')) {
  await using on = await startCaskadeCluster(3, keys, { kind: 'multi-master' })
  await on.processes[0]!.put('history', {})
  await using off = await startCaskadeCluster(3, keys, { kind: 'multi-master' })
  report(...(await cpuInTurns('history-buckets', rounds, { off: [requests(off)], on: [requests(on), 'off'] })))
  // The cursor has the time of publication, and the timestamp that of the write.
  const reader = httpReader(/"timestamp":(\d+),/g, '?multiMaster=true')
  report({ bench: 'history-delay', subject: 'multi-master-http', ...(await delays(on, reader)) })
}

save({ rounds, seconds, keys, ...shape })
