import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { mean, option, runPhase, startBench, temporaryDirectory } from '@caskade/bench'
import { compareInTurns, type Measurement } from './measurement.js'
import { installPacked } from './package-size.js'
import { isOurs } from './stores/all-peers.js'
import { byteStores } from './stores/byte-stores.js'
import { keyOf, type WorkloadRequest, type WorkloadStats } from './workloads-run.js'

const { options, report, progress, save } = startBench('workloads', {
  rows: option.someOf(['process', 'scan', 'sync'], 'to measure'),
  stores: option.someOf(Object.keys(byteStores), 'to measure'),
  keys: option.count(20_000, 'of the store for processes and scans', 200),
  processes: option.count(40, 'that each write one key'),
  scans: option.count(5000, 'in each round, after as many to warm up'),
  puts: option.count(1000, 'of the durable writer in each round, after as many to warm up'),
  rounds: option.count(3, 'of scans, and of durable puts'),
  unpacked: option.flag('uses `caskade` as compiled, whose import is slower than that of its package'),
})
const { rows, stores, keys, processes, scans, puts, rounds, unpacked } = options

const runUrl = new URL('workloads-run.js', import.meta.url).href
const processPath = fileURLToPath(new URL('workloads-process-main.js', import.meta.url))
const scratch = temporaryDirectory().path
if (!unpacked) installPacked(scratch)
const caskade = unpacked
  ? import.meta.resolve('caskade')
  : pathToFileURL(join(scratch, 'node_modules/caskade/bundle/index.js')).href

async function run(
  workload: WorkloadRequest['workload'],
  subject: string,
  directory: string,
  more?: Partial<WorkloadRequest>,
): Promise<WorkloadStats | undefined> {
  const request = { workload, subject, directory, caskade, keys, valueBytes: 1000, operations: scans, ...more }
  return (await runPhase<WorkloadRequest, WorkloadStats>(runUrl, request))[0]
}

/** Reports the median round of each store that has the workload. */
async function reportRounds(
  bench: string,
  score: (line: Measurement) => number,
  round: (subject: string) => Promise<WorkloadStats | undefined>,
): Promise<void> {
  progress(bench)
  const { lines, comparisons } = await compareInTurns(stores, { rounds, isOurs, score }, async (subject) => {
    const stats = await round(subject)
    return stats === undefined ? [] : [{ bench, subject, ...stats }]
  })
  report(...lines, ...comparisons)
}

const byCpuTime = ({ cpuUsPerOp }: Measurement): number => 1 / cpuUsPerOp!
const filled = (subject: string): string => join(scratch, subject)
if (rows.includes('process') || rows.includes('scan'))
  for (const subject of stores) await run('fill', subject, filled(subject))

if (rows.includes('process')) {
  progress('short-process')
  const copyOf = (subject: string): string => `${filled(subject)}-processes`
  for (const subject of stores) cpSync(filled(subject), copyOf(subject), { recursive: true })
  let started = 0
  const summarize = (all: Measurement[]): Measurement & { files: number } => ({
    ...all[0]!,
    n: all.length,
    // The mean, because some processes do the merges for the others.
    cpuUsPerOp: Math.round(mean(all.map(({ cpuUsPerOp }) => cpuUsPerOp!))),
    files: readdirSync(copyOf(all[0]!.subject)).length,
  })
  const turns = { rounds: processes, isOurs, score: byCpuTime, summarize }
  const { lines, comparisons } = await compareInTurns<Measurement>(stores, turns, (subject) => {
    const request = JSON.stringify({ subject, directory: copyOf(subject), caskade })
    const printed = execFileSync(process.execPath, [processPath, request, keyOf(started++ % keys)], {
      encoding: 'utf8',
    })
    return [{ bench: 'short-process', subject, n: 1, cpuUsPerOp: Number(printed) }]
  })
  report(...lines, ...comparisons)
}

if (rows.includes('scan')) {
  const scan = (subject: string) => run('scan', subject, filled(subject))
  await reportRounds('short-scan', byCpuTime, scan)
  for (const subject of stores) await run('compact', subject, filled(subject))
  await reportRounds('short-scan-compacted', byCpuTime, scan)
}

if (rows.includes('sync'))
  await reportRounds(
    'put-sync-one-writer',
    ({ opsPerSec }) => opsPerSec!,
    async (subject) => {
      using directory = temporaryDirectory()
      return await run('put', subject, directory.path, { valueBytes: 100, operations: puts, isDurable: true })
    },
  )

save({ keys })
