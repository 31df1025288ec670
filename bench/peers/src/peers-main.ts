import { option, startBench, temporaryDirectory } from '@caskade/bench'
import { compareInTurns, type Measurement } from './measurement.js'
import { measurePhase } from './store-run.js'
import { isOurs, peers } from './stores/all-peers.js'

const { options, report, progress, save } = startBench('peers', {
  keys: option.count(1_000_000, 'of each store', 1000),
  valueBytes: option.count(100, 'of each record', 8, 1 << 20),
  stores: option.someOf(Object.keys(peers), 'to measure'),
  rounds: option.count(1, 'of which the median counts'),
})
const { keys, valueBytes, stores, rounds } = options

const notMeasured = new Set<string>()

async function measureStore(subject: string): Promise<Measurement[]> {
  const found: Measurement[] = []
  using filled = temporaryDirectory()
  for (const phase of ['fill', 'read', 'change', 'fill-batch', 'fill-sync'] as const) {
    using empty = phase.startsWith('fill-') ? temporaryDirectory() : undefined
    progress(`${subject}: ${phase}`)
    try {
      found.push(...(await measurePhase({ subject, phase, directory: (empty ?? filled).path, keys, valueBytes })))
    } catch (error) {
      const { message } = error as Error
      notMeasured.add(`${subject} (${phase}): ${isOurs(subject) ? message : message.split('\n', 1)}`)
      break
    }
  }
  return found
}

const { lines, comparisons } = await compareInTurns(stores, { rounds, isOurs }, measureStore)
report(...lines, ...comparisons)
for (const line of notMeasured) console.error(`not measured: ${line}`)
for (const subject of stores) report({ subject, settings: peers[subject]!.settings })
save({ notMeasured: [...notMeasured] }, valueBytes !== 100 && `values-${valueBytes}`)
process.exitCode = lines.some(({ subject }) => isOurs(subject)) ? 0 : 1
