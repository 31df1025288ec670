import { inTurns, median, runPhase, startBench } from '../runner/index.js'

const { report, save } = startBench('test-cluster', {})
const measure = (nodes: number) =>
  runPhase<number, Record<string, number>>(import.meta.resolve('./start-run.js'), nodes)

const sizes = [1, 3]
for (const [i, runs] of (await inTurns(sizes, { rounds: 3 }, measure)).entries()) {
  const medians = Object.keys(runs[0]![0]!).map((name) => [name, Math.round(median(runs.map(([run]) => run![name]!)))])
  report({ bench: 'test-cluster', nodes: sizes[i], ...Object.fromEntries(medians) })
}
save({})
