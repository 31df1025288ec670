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
  rows: option.someOf(['put', 'cluster', 'delay'], 'what is measured'),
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

function requests(cluster: CaskadeCluster, reader?: Reader): CpuRound {
  return async () => {
    const ending = new AbortController()
    let read = 0
    await reader?.(cluster, ending.signal, () => read++)
    const before = await cluster.usage()
    const clients = await load(cluster, shape, forSeconds(seconds))
    while (reader !== undefined && read < sum(clients.map(({ written }) => written))) await delay(5)
    const after = await cluster.usage()
    ending.abort()
    return { cpuUs: after.cpuUs - before.cpuUs, n: sum(clients.map(({ done }) => done)) }
  }
}

if (rows.includes('put'))
  report(...(await cpuInTurns('history-put', rounds, { off: [puts(false)], on: [puts(true), 'off'] })))

if (rows.some((row) => row !== 'put')) {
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
  for (const [name, reader] of rows.includes('delay') ? Object.entries(readers) : []) {
    const ending = new AbortController()
    const delays: number[] = []
    await reader(on, ending.signal, (atMs) => delays.push(Date.now() - atMs))
    await load(on, { ...shape, perSecond: 10_000 }, forSeconds(2 * seconds))
    ending.abort()
    const p99Ms = delays.toSorted((a, b) => a - b)[Math.floor(delays.length * 0.99)]
    report({ bench: 'history-delay', subject: `reader-${name}`, medianMs: median(delays), p99Ms })
  }
}

save({ rounds, seconds, keys, ...shape })
