import { tmpdir } from 'node:os'
import { option, runPhase, startBench, temporaryDirectory } from '@caskade/bench'
import type { BitcaskPhase, BitcaskRequest, BitcaskStats } from './bitcask-run.js'
import { type Budget, checkBudgets } from './large-budgets.js'

const { options, report, save } = startBench('bitcask', {
  keydirKeys: option.count(100_000_000, 'of the keydir without a store; 0 leaves it out', 0),
  keys: option.count(10_000_000, 'of the store, with some 500 bytes of disk each; 0 leaves it out', 0),
  rounds: option.count(3, 'puts for each key in overwrite-merging', 0),
  directory: option.text(tmpdir(), 'where the store is created, and removed at the end'),
  json: option.flag('one JSON object per line', true),
})
const { keydirKeys, keys, rounds } = options

/** For 100 million keys in the keydir, and 10 million in the store. */
const bitcaskBudgets: readonly Budget<BitcaskStats>[] = [
  { bench: 'keydir-insert', figure: 'bytesPerKeyMax', below: 16, what: 'keydir below 16 bytes a key' },
  { bench: 'keydir-insert', figure: 'maxUs', below: 5_000, what: 'longest pause of a keydir insert below 5 ms' },
  { bench: 'open-snapshot', figure: 'maxUs', below: 1_000_000, what: 'opened after a clean close in less than 1 s' },
  { bench: 'open-hints', figure: 'maxUs', below: 2_000_000, what: 'opened from hints in less than 2 s' },
  { bench: 'overwrite-merging', figure: 'maxUs', below: 20_000, what: 'longest put stall while merging below 20 ms' },
  { bench: 'overwrite-merging', figure: 'diskRatioMax', below: 2.5, what: 'disk below 2.5 times the live data' },
]

const subject = 'caskade-bitcask'
const lines: BitcaskStats[] = []
const directory = temporaryDirectory(options.directory).path
const url = import.meta.resolve('./bitcask-run.js')
const phases: BitcaskPhase[] = ['keydir', 'fill', 'open-snapshot', 'open-hints', 'open-killed', 'overwrite']
for (const phase of phases) {
  const request = { phase, directory, keys: phase === 'keydir' ? keydirKeys : keys, rounds }
  if (request.keys === 0) continue
  lines.push(...(await runPhase<BitcaskRequest, BitcaskStats>(url, request, ['--single-threaded-gc'])))
  report({ subject, ...lines.at(-1) })
}
report({ bench: 'bitcask-budgets', subject, n: keys, ...checkBudgets(lines, bitcaskBudgets) })
save({ [subject]: 'node --single-threaded-gc; durability interval; putSync, and the pauses of backpressure()' })
