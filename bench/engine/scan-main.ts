import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { openStore, scanSteps } from '@caskade/engine'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'
import { threadTimes } from './thread-time.js'

const usage = `npm run -s bench:scan -- [options]

Writes small records, lets them expire, and scans the store: the scan has to sort and pass them all. Measures the processor time
of each of its steps. In the first round V8 has not compiled the code yet. Needs Linux.

  --keys N      default 500000
  --json        one JSON object for each round instead of a table
  --save        writes bench/results/scan.json
`

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '500000' },
    json: { type: 'boolean' },
    save: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const keys = Number(values.keys)
if (values.help || !(keys >= 10_000)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

async function stepsMs(directory: string): Promise<number[]> {
  let nowMs = Date.now()
  await using store = await openStore(directory, { clock: () => nowMs })
  const value = Buffer.from('1')
  for (let i = 0; i < keys; i++) {
    store.putSync(Buffer.from(`limit:${Math.floor(Math.random() * 1e12)}`), value, { expiresAt: nowMs + 1 })
    if (i % 1000 === 0) await nextTurn()
  }
  nowMs += 1000
  const times: number[] = []
  let start = threadTimes().mainMs
  for (const entry of scanSteps(store.scan({ keysOnly: true }))) {
    if (entry !== undefined) throw new Error('the scan has found a record that has expired')
    times.push(threadTimes().mainMs - start)
    await nextTurn()
    start = threadTimes().mainMs
  }
  return times.sort((a, b) => a - b)
}

const lines = []
for (let round = 1; round <= 3; round++) {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-bench-'))
  const times = await stepsMs(directory).finally(() => rmSync(directory, { recursive: true, force: true }))
  const at = (share: number): number => Number(times[Math.ceil(share * times.length) - 1]!.toFixed(1))
  lines.push({ bench: 'scan', keys, round, steps: times.length, medianMs: at(0.5), p99Ms: at(0.99), longestMs: at(1) })
}
if (values.json) for (const line of lines) console.log(JSON.stringify(line))
else {
  const rows = lines.map((line) => [line.round, line.steps, line.medianMs, line.p99Ms, line.longestMs].map(String))
  console.log(textTable([['round', 'steps', 'median, ms', 'p99, ms', 'longest, ms'], ...rows]))
}
if (values.save) saveResults('scan', { command: `npm run -s bench:scan -- --keys ${keys}`, settings: {}, lines })
