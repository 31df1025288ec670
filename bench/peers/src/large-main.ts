import { tmpdir } from 'node:os'
import { option, runPhase, startBench, temporaryDirectory } from '@caskade/bench'
import { checkBudgets, largeBudgets } from './large-budgets.js'
import type { LargeRequest, LargeStats } from './large-run.js'

const { options, report, save } = startBench('large', {
  keys: option.count(100_000_000, 'each needs about 100 bytes of disk, and space for compactions', 1, 2 ** 32 - 1),
  store: option.oneOf(['lsm', 'bitcask'] as const, 'by default the first'),
  directory: option.text(tmpdir(), 'where the store is created, and removed at the end'),
  quiet: option.flag('no line per second on standard error'),
  json: option.flag('one JSON object per line', true),
})
const { keys, store = 'lsm', quiet } = options

const subject = `caskade-${store}`
const lines: LargeStats[] = []
const directory = temporaryDirectory(options.directory).path
const url = import.meta.resolve('./large-run.js')
for (const step of ['load', 'read'] as const) {
  const request = { step, store, directory, keys, quiet }
  const found = await runPhase<LargeRequest, LargeStats>(url, request, ['--single-threaded-gc'])
  lines.push(...found)
  report(...found.map((line) => ({ subject, ...line })))
}
report({ bench: 'large-budgets', subject, n: keys, ...checkBudgets(lines, largeBudgets) })
save({
  [subject]: 'node --single-threaded-gc; durability interval; putSync, and the pauses of backpressure(); getSync',
})
