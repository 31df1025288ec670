import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { option, rounded, startBench, timed } from '../runner/index.js'
import { startCaskadeCluster } from './caskade-cluster.js'
import { allKeys } from './measured-cluster.js'
import { forSeconds, load, runRound } from './rounds.js'
import { keysMax } from './scale-records.js'
import { type Cycle, isSteady, rewritesPerWrite, totalOf } from './steady-cycles.js'
import { SteadyRun } from './steady-run.js'

const { options, report, progress, save, refuse } = startBench('steady', {
  keys: option.count(50_000_000, 'each needs 200 bytes of disk', 10_000, keysMax),
  memtableMib: option.count(256, 'the size to which the memtable may grow', 1, 1024),
  writeSeconds: option.amount(240, 'no cycle of writes begins after this time, even if compactions are not steady'),
  mixSeconds: option.amount(150, 'the mix lasts for one cycle, or at most so long'),
  checkout: option.checkout('to measure instead of this one'),
})
const { keys, memtableMib, writeSeconds, mixSeconds, checkout } = options
const memtableBytes = memtableMib * 2 ** 20
const fewKeys = Math.min(100_000, Math.floor(keys / 10))
const shape = { pipeline: 16, connections: 16 }
const subject = 'caskade'

const { bavail, bsize } = statfsSync(tmpdir())
if (bavail * bsize < keys * 200) refuse(`${tmpdir()} needs ${Math.ceil((keys * 200) / 1e9)} GB of free space`)

const config = {
  memtableBytes: Math.min(64 << 20, memtableBytes),
  memtableBytesMax: memtableBytes,
  ...(checkout !== undefined && { checkout }),
}

{
  progress('few keys')
  await using small = await startCaskadeCluster(1, fewKeys, config)
  await load(small, shape, forSeconds(Math.min(5, mixSeconds)))
  const { opsPerSec, mainUs } = await runRound(small, shape, forSeconds(Math.min(5, mixSeconds)))
  report({
    bench: 'steady-few-keys',
    subject,
    keys: fewKeys,
    opsPerSec: Math.round(opsPerSec),
    mainUsPerOp: rounded(mainUs),
  })
}

progress('fill')
await using empty = await startCaskadeCluster(1, 0, config)
const cluster = { ...empty, leaders: [{ port: empty.leaders[0]!.port, keys: allKeys(keys) }] }

const run = new SteadyRun(cluster.processes[0]!, keys, memtableBytes)
const filling = await timed(() => run.fill())
report({ bench: 'steady-fill', subject, n: keys, seconds: rounded(filling.us / 1e6) })

const cycles: Cycle[] = []
const startMs = performance.now()
const seconds = (): number => (performance.now() - startMs) / 1000
await run.prepare()
while (!isSteady(cycles) && seconds() < writeSeconds) {
  progress(`cycle ${cycles.length + 1}`)
  const cycle = await run.cycle()
  const figures = { rewritesPerWrite: rounded(rewritesPerWrite([cycle])), tableBytes: cycle.tableBytes }
  report({ bench: 'steady-cycle', subject, cycle: cycles.push(cycle), atSeconds: rounded(seconds()), ...figures })
}

progress('mix')
const wasSteady = isSteady(cycles)
let mix = { opsPerSec: 0, mainUs: 0, writes: 0, n: 0 }
cycles.push(
  await run.cycle(async (untilEnd) => {
    mix = await runRound(cluster, shape, () => untilEnd(mixSeconds))
  }),
)
const last = cycles.slice(-3)
const threadsUs = totalOf(last, 'threadsUs')
report({
  bench: 'steady-mix',
  subject,
  keys,
  memtableBytes,
  isSteady: wasSteady || isSteady(cycles),
  opsPerSec: Math.round(mix.opsPerSec),
  mainUsPerOp: rounded(mix.mainUs),
  threadsUsPerOp: rounded((threadsUs / totalOf(last, 'writes')) * (mix.writes / mix.n)),
  threadsUsPerRecord: rounded(threadsUs / (totalOf(last, 'flushed') + totalOf(last, 'compacted'))),
  rewritesPerWrite: rounded(rewritesPerWrite(last)),
  tableBytes: last.at(-1)!.tableBytes,
  ...run.peaks,
})

const settings = {
  caskade: 'a node alone, defaults (durability interval)',
  records: '12-byte keys, 100-byte values of which half compresses',
  load: `${shape.connections} clients, pipeline ${shape.pipeline}, uniform, 70 % reads`,
}
save(settings, checkout !== undefined && 'other')
