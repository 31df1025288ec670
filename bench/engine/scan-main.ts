import { setImmediate as nextTurn } from 'node:timers/promises'
import { openStore, scanSteps } from '@caskade/engine'
import { option, startBench, temporaryDirectory, threadTimes } from '../runner/index.js'

const { options, report, save } = startBench('scan', { keys: option.count(500_000, 'of the store', 10_000) })
const { keys } = options

async function stepsMs(): Promise<number[]> {
  using directory = temporaryDirectory()
  let nowMs = Date.now()
  await using store = await openStore(directory.path, { clock: () => nowMs })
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

for (let round = 1; round <= 3; round++) {
  const times = await stepsMs()
  const at = (share: number): number => Number(times[Math.ceil(share * times.length) - 1]!.toFixed(1))
  report({ bench: 'scan', keys, round, steps: times.length, medianMs: at(0.5), p99Ms: at(0.99), longestMs: at(1) })
}
save({})
