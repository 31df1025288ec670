import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { listBackup } from '@caskade/backup'
import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { cpuUsOfRound, forSeconds, load, medianRatio, type Round, runRound } from '../cluster/rounds.js'
import { diskBytes } from '../disk-bytes.js'
import { caskadePath, cpuUsOf } from '../redis/measured-server.js'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'
import type { Phase, PhaseFigures } from './phase-process-main.js'

const usage = `npm run -s bench:backup -- [options]

Measures continuous backups to a directory (Linux), with values of 100 bytes of which half compresses. First, each in its own
process: ingest() of the records, their backup, and its restore. Then what a runner costs a cluster of three nodes under load.

  --keys LIST   default 1000000,10000000
  --rounds N    in the cluster, default 3. 0 leaves it out
  --json        one JSON object per line instead of the tables
  --save        writes bench/results/backup.json
`

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000,10000000' },
    rounds: { type: 'string', default: '3' },
    json: { type: 'boolean', default: false },
    save: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const keyCounts = values.keys.split(',').map(Number)
const rounds = Number(values.rounds)
if (values.help || !(keyCounts.every((keys) => keys >= 1000) && rounds >= 0)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const directory = mkdtempSync(join(tmpdir(), 'caskade-backup-'))
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
const lines: object[] = []
const rounded = (figure: number) => Number(figure.toFixed(2))

function report(line: object): void {
  lines.push(line)
  console.log(
    values.json ? JSON.stringify(line) : `${textTable([Object.keys(line), Object.values(line).map(String)])}\n`,
  )
}

async function measureStore(keys: number): Promise<void> {
  const own = join(directory, `${keys}`)
  const entry = fileURLToPath(new URL('./phase-process-main.js', import.meta.url))
  const rates: Partial<Record<Phase, number>> = {}
  for (const phase of ['ingest', 'base', 'restore'] as const) {
    const child = fork(entry, [phase, own, `${keys}`])
    const ended = once(child, 'exit')
    const [figures] = (await Promise.race([once(child, 'message'), ended])) as [PhaseFigures | number]
    if (typeof figures !== 'object') throw new Error(`${phase} has failed`)
    await ended
    rates[phase] = Math.round(keys / figures.seconds)
    const target = phase === 'base' ? { targetBytesPerKey: rounded(diskBytes(join(own, 'target')) / keys) } : {}
    const cost = { cpuUsPerOp: rounded(figures.cpuUs / keys), anonymousBytes: figures.anonymousBytes }
    report({ bench: `backup-${phase}`, subject: 'caskade', n: keys, opsPerSec: rates[phase], ...cost, ...target })
  }
  report({
    bench: 'backup-restore',
    subject: 'caskade',
    n: keys,
    bestPeer: 'ingest',
    ratio: rounded(rates.restore! / rates.ingest!),
  })
  rmSync(own, { recursive: true })
}

/** The history is on in all rounds. */
async function measureCluster(): Promise<void> {
  await using cluster = await startCaskadeCluster(join(directory, 'cluster'), 3, 200_000)
  const trial = {
    bench: '',
    subject: { name: '', cluster, threadsUsPerWrite: 0 },
    way: { pipeline: 16, connections: 48 },
  }
  const url = `127.0.0.1:${cluster.processes[0]!.ports.http}`
  let targets = 0

  /** Beside a runner that has made its first base. Rounds begin and end in the middle between two pieces. */
  async function beside(...flags: string[]): Promise<Round & { runnerUs: number; ageMs: number }> {
    const target = join(directory, `target-${targets++}`)
    const args = [caskadePath, 'backup', 'run', target, '--no-encryption', '--no-progress', '--url', url, ...flags]
    const runner = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    const kill = () => runner.kill('SIGKILL')
    process.once('exit', kill)
    await once(runner.stdout, 'data')
    runner.stdout.resume()
    await load(cluster, trial.way, forSeconds(2.5))
    const before = cpuUsOf(`/proc/${runner.pid}`)
    let ageMs = 0
    const round = await runRound(trial, async () => {
      for (const endMs = performance.now() + 5000; performance.now() < endMs; await delay(250))
        ageMs = Math.max(ageMs, Date.now() - (await listBackup(target)).spans.at(-1)!.to.getTime())
    })
    const runnerUs = (cpuUsOf(`/proc/${runner.pid}`) - before) / round.n
    kill()
    process.off('exit', kill)
    return { ...round, runnerUs, ageMs }
  }

  await beside()
  const found: Record<'without' | 'pieces' | 'bases', (Round & { runnerUs?: number; ageMs?: number })[]> = {
    without: [],
    pieces: [],
    bases: [],
  }
  for (let round = 0; round < rounds; round++) {
    found.without.push(await runRound(trial, forSeconds(5)))
    found.pieces.push(await beside())
    found.bases.push(await beside('--base-hours', '0'))
  }
  for (const kind of ['pieces', 'bases'] as const)
    report({
      bench: `backup-cluster-${kind}`,
      subject: 'caskade',
      cpuTimes: rounded(medianRatio(found[kind], found.without, cpuUsOfRound)),
      runnerUsPerOp: rounded(Math.max(...found[kind].map(({ runnerUs }) => runnerUs!))),
      ageMsMax: Math.max(...found[kind].map(({ ageMs }) => ageMs!)),
    })
}

for (const keys of keyCounts) await measureStore(keys)
if (rounds > 0) await measureCluster()
if (values.save) {
  const settings = {
    store: 'encrypted, to a directory, without a pace',
    cluster: '3 nodes, 200,000 keys, pipeline 16, 70 % reads, history on',
  }
  const command = `npm run -s bench:backup -- ${process.argv.slice(2).join(' ')}`
  console.error(`saved ${saveResults('backup', { command, settings, lines })}`)
}
