import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { freePort, RespClient } from '@caskade/loadgen/testing'
import { caskadePath, MeasuredServer, nodeFlags } from '../redis/measured-server.js'
import { saveResults } from '../results-writer.js'

const usage = `npm run -s bench:page -- [options]

Measures how much throughput a node under full load loses to an open admin page, whose events this command reads.

Two runs of a benchmark differ by more than that. So two nodes run at the same time on one core, where both meet the same
noise, and the page is open at each in turn. Their commands per second of the main thread are compared. Since each has half
of the core, the work that a page causes each second counts twice: the result is an upper limit.
Needs two cores, taskset and redis-benchmark (GET of 100,000 keys, 50 clients, pipeline 16).

  --rounds N    how often the page is open at each node, default 4
  --seconds N   of each measurement, default 10
  --json        one JSON object instead of text
  --save        writes bench/results/page.json
`

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '4' },
    seconds: { type: 'string', default: '10' },
    json: { type: 'boolean' },
    save: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
if (values.help || !(rounds >= 1) || !(seconds > 0)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

/** Until a node has noticed that nobody watches any more. */
const settleMs = 4200

async function startLoadedNode() {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-bench-'))
  const [resp, http] = [await freePort(), await freePort()]
  const flags = [`--data-dir=${directory}`, `--resp-port=${resp}`, `--http-port=${http}`, '--peer-port=0']
  const server = await MeasuredServer.start(resp, 'taskset', [
    '-c',
    '0',
    process.execPath,
    ...nodeFlags,
    caskadePath,
    'server',
    ...flags,
  ])
  const benchmark = (more: string) =>
    spawn('taskset', `-c 1 redis-benchmark -p ${resp} -r 100000 -d 100 -P 16 ${more}`.split(' '), { stdio: 'ignore' })
  const [code] = await once(benchmark('-t set -n 300000'), 'exit')
  if (code !== 0) throw new Error('redis-benchmark has failed')
  const load = benchmark('-t get -n 2000000000')
  const client = await RespClient.connect(resp)
  const commands = async () => Number(/total_commands_processed:(\d+)/.exec(await client.call('INFO', 'stats'))![1])
  return {
    async openPage(): Promise<Disposable> {
      const close = new AbortController()
      const { ok, body } = await fetch(`http://127.0.0.1:${http}/page/events`, { signal: close.signal })
      if (!ok) throw new Error('the node sends no events')
      body!.pipeTo(new WritableStream()).catch(() => {})
      return { [Symbol.dispose]: () => close.abort() }
    },
    async commandsPerCpuSecond(): Promise<number> {
      const [before, cpuUs] = [await commands(), server.mainCpuUs()]
      await delay(1000 * seconds)
      return (1e6 * ((await commands()) - before)) / (server.mainCpuUs() - cpuUs)
    },
    async [Symbol.asyncDispose]() {
      load.kill()
      client.close()
      await server.stop('SIGKILL')
      rmSync(directory, { recursive: true })
    },
  }
}

await using a = await startLoadedNode()
await using b = await startLoadedNode()
{
  // Loads and compiles the code.
  using _a = await a.openPage()
  using _b = await b.openPage()
  await Promise.all([a.commandsPerCpuSecond(), b.commandsPerCpuSecond()])
}

const speeds: number[] = []
async function ratioWithPageAt(watched: typeof a, other: typeof a): Promise<number> {
  using _page = await watched.openPage()
  await delay(settleMs)
  const [withPage, without] = await Promise.all([watched.commandsPerCpuSecond(), other.commandsPerCpuSecond()])
  speeds.push(without)
  return withPage / without
}

// If one process is faster anyway, that cancels out in a round.
const losses: number[] = []
for (let i = 0; i < rounds; i++)
  losses.push(1 - Math.sqrt((await ratioWithPageAt(a, b)) * (await ratioWithPageAt(b, a))))

const mean = (numbers: number[]) => numbers.reduce((sum, each) => sum + each) / numbers.length
const percent = (part: number) => Number((100 * part).toFixed(2))
const line = {
  bench: 'page',
  opsPerSec: Math.round(mean(speeds)),
  lossPercent: percent(mean(losses)),
  byRound: losses.map(percent),
}
console.log(
  values.json
    ? JSON.stringify(line)
    : `An open page costs ${line.lossPercent} % of ${line.opsPerSec} commands per second. By round: ${line.byRound.join(', ')}.`,
)
if (values.save)
  saveResults('page', {
    command: `npm run -s bench:page -- ${process.argv.slice(2).join(' ')}`,
    settings: { rounds, seconds },
    lines: [line],
  })
