import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { parseArgs } from 'node:util'
import { saveResults } from '../results-writer.js'

const usage = `npm run -s bench:test-cluster -- [options]

Measures the milliseconds from createTestCluster() to the reply to a first SET, with 1 and with 3 nodes: for the first call
in a process, and for the ten calls after it. Prints the medians of three processes.

  --json   one JSON object per line instead of a table
  --save   writes bench/results/test-cluster.json
`

const flag = { type: 'boolean' } as const
const { values } = parseArgs({ options: { json: flag, save: flag, help: flag, child: { type: 'string' } } })
const median = (numbers: number[]) => Math.round(numbers.sort((a, b) => a - b)[numbers.length >> 1]!)

async function measureHere(nodes: number): Promise<Record<string, number>> {
  let lastMs = performance.now()
  const lapMs = () => {
    const ms = performance.now() - lastMs
    lastMs += ms
    return ms
  }
  const { createTestCluster } = await import('@caskade/server/testing')
  const importMs = lapMs()
  const [starts, closes]: [number[], number[]] = [[], []]
  for (let call = 0; call <= 10; call++) {
    const cluster = await createTestCluster({ nodes })
    const socket = connect(cluster.port, cluster.host)
    socket.write('SET a 1\r\n')
    const reply = String(await once(socket, 'data'))
    if (reply !== '+OK\r\n') throw new Error(reply)
    starts.push(lapMs())
    socket.destroy()
    await cluster.close()
    closes.push(lapMs())
  }
  return { importMs, firstMs: starts[0]!, laterMs: median(starts.slice(1)), closeMs: median(closes) }
}

function measure(nodes: number) {
  const run = () => JSON.parse(execFileSync(process.execPath, [process.argv[1]!, `--child=${nodes}`]).toString())
  const runs = [run(), run(), run()]
  const medians = Object.keys(runs[0]).map((name) => [name, median(runs.map((each) => each[name]))])
  return { bench: 'test-cluster', nodes, ...Object.fromEntries(medians) }
}

if (values.help) process.stdout.write(usage)
else if (values.child !== undefined) console.log(JSON.stringify(await measureHere(Number(values.child))))
else {
  const lines = [1, 3].map(measure)
  if (values.json) for (const line of lines) console.log(JSON.stringify(line))
  else console.table(lines)
  if (values.save) saveResults('test-cluster', { command: 'npm run -s bench:test-cluster', settings: {}, lines })
}
