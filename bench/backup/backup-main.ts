import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { listBackup } from '@caskade/backup'
import { caskadePath } from '@caskade/server/processes'
import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { cpuUsOfRound, forSeconds, load, type Round, runRound } from '../cluster/rounds.js'
import { cpuUsOf } from '../redis/measured-server.js'
import {
  endWithBench,
  inTurns,
  medianRatio,
  option,
  rounded,
  runPhase,
  startBench,
  temporaryDirectory,
} from '../runner/index.js'
import type { PhaseRequest, PhaseStats } from './backup-run.js'

const { options, report, progress, save } = startBench('backup', {
  keys: option.counts([1_000_000, 10_000_000], 'of the stores', 1000),
  rounds: option.count(3, 'in the cluster; 0 leaves it out', 0),
})

async function measureStore(keys: number): Promise<void> {
  using directory = temporaryDirectory()
  const rates = { ingest: 0, base: 0, restore: 0 }
  const about = { subject: 'caskade', n: keys }
  for (const step of ['ingest', 'base', 'restore'] as const) {
    progress(`${step} of ${keys} keys`)
    const request = { step, directory: directory.path, keys }
    const [stats] = await runPhase<PhaseRequest, PhaseStats>(import.meta.resolve('./backup-run.js'), request)
    rates[step] = stats!.opsPerSec
    report({ bench: `backup-${step}`, ...about, ...stats })
  }
  report({ bench: 'backup-restore', ...about, bestPeer: 'ingest', ratio: rounded(rates.restore / rates.ingest) })
}

/** The history is on in all rounds. */
async function measureCluster(): Promise<void> {
  await using cluster = await startCaskadeCluster(3, 200_000)
  const shape = { pipeline: 16, connections: 48 }
  const url = `127.0.0.1:${cluster.processes[0]!.ports.http}`

  /** Beside a runner that has made its first base. Rounds begin and end in the middle between two pieces. */
  async function beside(...flags: string[]): Promise<Round & { runnerUs: number; ageMs: number }> {
    const target = temporaryDirectory().path
    const args = [caskadePath, 'backup', 'run', target, '--no-encryption', '--no-progress', '--url', url, ...flags]
    const runner = endWithBench(spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] }))
    await once(runner.stdout, 'data')
    runner.stdout.resume()
    await load(cluster, shape, forSeconds(2.5))
    const before = cpuUsOf(`/proc/${runner.pid}`)
    let ageMs = 0
    const round = await runRound(cluster, shape, async () => {
      for (const endMs = performance.now() + 5000; performance.now() < endMs; await delay(250))
        ageMs = Math.max(ageMs, Date.now() - (await listBackup(target)).spans.at(-1)!.to.getTime())
    })
    const runnerUs = (cpuUsOf(`/proc/${runner.pid}`) - before) / round.n
    runner.kill('SIGKILL')
    return { ...round, runnerUs, ageMs }
  }

  await beside()
  const alone = async () => ({ ...(await runRound(cluster, shape, forSeconds(5))), runnerUs: 0, ageMs: 0 })
  const [without, ...found] = await inTurns([alone, beside, () => beside('--base-hours', '0')], options, (run) => run())
  for (const [i, rounds] of found.entries())
    report({
      bench: `backup-cluster-${['pieces', 'bases'][i]}`,
      subject: 'caskade',
      cpuTimes: rounded(medianRatio(rounds, without!, cpuUsOfRound)),
      runnerUsPerOp: rounded(Math.max(...rounds.map(({ runnerUs }) => runnerUs))),
      ageMsMax: Math.max(...rounds.map(({ ageMs }) => ageMs)),
    })
}

for (const keys of options.keys) await measureStore(keys)
if (options.rounds > 0) await measureCluster()
save({
  store: 'encrypted, to a directory, without a pace',
  cluster: '3 nodes, 200,000 keys, pipeline 16, 70 % reads, history on',
})
