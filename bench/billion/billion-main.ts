import { existsSync, mkdirSync, readdirSync, readFileSync, statfsSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { ServerProcess } from '@caskade/server/processes'
import { cpuUsOf } from '../redis/measured-server.js'
import {
  anonymousBytesOf,
  diskBytes,
  median,
  option,
  readCountsAt,
  rounded,
  runPhase,
  startBench,
  tableReadsBetween,
  temporaryDirectory,
  timed,
} from '../runner/index.js'
import { keysMax, runsMax } from './billion-records.js'
import { CheckedLoad } from './checked-load.js'
import type { IngestRequest } from './ingest-run.js'
import { keyCounts, metricOf } from './key-counts.js'

const { options, report, progress, save, refuse } = startBench('billion', {
  keys: option.count(keysMax, 'of the server', 1000, keysMax),
  seconds: option.amount(45, 'of each load'),
  keep: option.text('', 'a directory that keeps the store and the figures of its ingest, for the next runs'),
})
const { keys, seconds } = options
const home = options.keep === '' ? temporaryDirectory().path : resolve(process.env.INIT_CWD ?? '', options.keep)
const [directory, statePath] = [join(home, 'data'), join(home, 'ingest.json')]
const diskBytesPerKey = 32

interface RunState {
  keys: number
  runs: number
  ingest: object
}

async function ingest(): Promise<RunState> {
  mkdirSync(home, { recursive: true })
  if (existsSync(directory)) refuse(`${directory} is not from a finished ingest: remove it, or name another directory`)
  const { bavail, bsize } = statfsSync(home)
  const fitting = Math.floor((bavail * bsize) / diskBytesPerKey)
  if (keys > fitting) refuse(`${home} has room for only ${fitting} keys: use --keys or --keep`)
  progress(`ingest of ${keys} keys`)
  const [figures] = await runPhase<IngestRequest, object>(import.meta.resolve('./ingest-run.js'), { directory, keys })
  return { keys, runs: 0, ingest: figures! }
}

const state: RunState = existsSync(statePath) ? JSON.parse(readFileSync(statePath, 'utf8')) : await ingest()
if (state.keys !== keys) refuse(`${home} has ${state.keys} keys, not ${keys}: use --keys`)
if (++state.runs > runsMax) refuse(`${home} was used for ${runsMax} runs: name another directory`)
writeFileSync(statePath, JSON.stringify(state))
report({ bench: 'billion-ingest', keys, ...state.ingest })
const load = new CheckedLoad(keys, state.runs)
const most = { anonymousBytes: 0, descriptors: 0, longestTurnMs: 0 }

async function start(subject: string): Promise<ServerProcess> {
  progress(`start ${subject}`)
  const server = await ServerProcess.start({ directory, args: ['--peer-port=0'], readyTimeoutMs: 600_000 })
  const readySeconds = rounded((performance.now() - server.startedAtMs) / 1000)
  report({ bench: 'billion-start', subject, readySeconds, cpuSeconds: cpuUsOf(`/proc/${server.pid}`) / 1e6 })
  return server
}

/** Updates `most` each second. */
async function watch(server: ServerProcess, forSeconds: number): Promise<void> {
  for (const endMs = performance.now() + 1000 * forSeconds; performance.now() < endMs;) {
    await delay(Math.min(1000, 1000 * forSeconds))
    const turnMs = 1000 * (await metricOf(server, 'event_loop_delay_max_seconds'))
    most.longestTurnMs = Math.max(most.longestTurnMs, rounded(turnMs))
    most.anonymousBytes = Math.max(most.anonymousBytes, anonymousBytesOf(server.pid))
    most.descriptors = Math.max(most.descriptors, readdirSync(`/proc/${server.pid}/fd`).length)
  }
}

async function measureLoad(server: ServerProcess, subject: string, reads: number): Promise<void> {
  progress(subject)
  const url = `http://127.0.0.1:${server.httpPort}`
  const readsBefore = reads > 0 ? await readCountsAt(url) : undefined
  const [cpuUs, startMs] = [cpuUsOf(`/proc/${server.pid}`), performance.now()]
  const { n, p99Ms } = await load.run(server.respPort, reads, () => watch(server, seconds))
  const opsPerSec = Math.round((1000 * n) / (performance.now() - startMs))
  const cpuUsPerOp = rounded((cpuUsOf(`/proc/${server.pid}`) - cpuUs) / n)
  const tableReads = tableReadsBetween(readsBefore, readsBefore && (await readCountsAt(url)))
  report({ bench: 'billion-load', subject, opsPerSec, cpuUsPerOp, p99Ms: rounded(p99Ms), ...tableReads })
}

/** An estimate also counts the overwrites that are not compacted yet. */
async function measureCounts(server: ServerProcess): Promise<void> {
  for (const [subject, count] of Object.entries(keyCounts)) {
    const timesUs: number[] = []
    let shownKeys = 0
    for (let i = 0; i < 3; i++) timesUs.push((await timed(async () => (shownKeys = await count(server)))).us)
    if (shownKeys < keys || shownKeys > keys + (await metricOf(server, 'store_writes_total')))
      throw new Error(`${subject} shows ${shownKeys} of ${keys} keys`)
    report({ bench: 'billion-look', subject, tookUs: Math.round(median(timesUs)), shownKeys })
  }
}

await using first = await start('after a clean end')
await measureLoad(first, '70 % reads', 0.7)
await measureLoad(first, 'only writes', 0)
await load.run(first.respPort, 0.7, async () => {
  // The metric of the event loop is up to 5 seconds behind.
  await Promise.all([measureCounts(first), watch(first, Math.min(seconds, 15))])
  await first.signal('SIGKILL')
})
report({ bench: 'billion-server', ...most, diskBytes: diskBytes(directory) })

await using second = await start('after `kill -9`')
const sizes = await load.verify(second.respPort)
const exit = await second.signal('SIGTERM')
if (exit !== 0) throw new Error(`the server ended with ${exit}:\n${second.output}`)
report({ bench: 'billion-verify', ...sizes, violations: load.violations })
if (load.violations > 0) process.exit(1)
save({ keys, seconds, run: state.runs })
