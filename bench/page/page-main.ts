import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { RespClient } from '@caskade/loadgen/testing'
import { startCaskade } from '../redis/measured-server.js'
import { endWithBench, mean, option, rounded, startBench } from '../runner/index.js'

const { options, report, save } = startBench('page', {
  rounds: option.count(4, 'how often the page is open at each node'),
  seconds: option.amount(10, 'of each measurement'),
})
const { rounds, seconds } = options

/** Until a node has noticed that nobody watches any more. */
const settleMs = 4200

async function startLoadedNode() {
  const server = await startCaskade([], { wrapper: ['taskset', '-c', '0'] })
  const words = `-c 1 redis-benchmark -p ${server.port} -r 100000 -d 100 -P 16`
  const benchmark = (more: string) => endWithBench(spawn('taskset', `${words} ${more}`.split(' '), { stdio: 'ignore' }))
  const [code] = await once(benchmark('-t set -n 300000'), 'exit')
  if (code !== 0) throw new Error('redis-benchmark has failed')
  const load = benchmark('-t get -n 2000000000')
  const client = await RespClient.connect(server.port)
  const commands = async () => Number(/total_commands_processed:(\d+)/.exec(await client.call('INFO', 'stats'))![1])
  return {
    async openPage(): Promise<Disposable> {
      const close = new AbortController()
      const { ok, body } = await fetch(`${server.url}/page/events`, { signal: close.signal })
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
      await server[Symbol.asyncDispose]()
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

const byRound = losses.map((loss) => rounded(100 * loss))
report({ bench: 'page', opsPerSec: Math.round(mean(speeds)), lossPercent: rounded(100 * mean(losses)), byRound })
save({ rounds, seconds })
