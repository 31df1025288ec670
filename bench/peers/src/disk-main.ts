import { option, runPhase, startBench, temporaryDirectory } from '@caskade/bench'
import type { DiskRequest, DiskStats } from './disk-run.js'
import { compare } from './measurement.js'
import { isOurs } from './stores/all-peers.js'
import { byteStores } from './stores/byte-stores.js'

const { options, report, progress, save, refuse } = startBench('disk', {
  rows: option.someOf(['small', 'large'], 'to measure'),
  stores: option.someOf(Object.keys(byteStores), 'to measure'),
  smallMib: option.count(5, 'of values that are overwritten at 10 MiB/s'),
  largeMib: option.count(320, 'of values that are overwritten at full speed'),
  valueBytes: option.counts([4000, 1_000_000], 'of the large store', 1, 1 << 20),
  seconds: option.amount(20, 'of overwrites; with few, the run ends before the peak'),
  idleSeconds: option.amountOrZero(5, 'from the last write to the last measurement'),
})
const { rows, stores, smallMib, largeMib, seconds, idleSeconds } = options
if (process.platform !== 'linux') refuse('This benchmark must run on Linux, which counts the bytes that it writes')

const runUrl = new URL('disk-run.js', import.meta.url).href
const caskade = import.meta.resolve('caskade')
const shapes = [
  ...(rows.includes('small') ? [{ liveMib: smallMib, valueBytes: 1000, mibPerSecond: 10 }] : []),
  ...(rows.includes('large') ? options.valueBytes.map((valueBytes) => ({ liveMib: largeMib, valueBytes })) : []),
]
for (const shape of shapes) {
  const bench = `${shape.liveMib} MiB in values of ${shape.valueBytes.toLocaleString('en-US')} bytes`
  const lines: (DiskStats & { bench: string; subject: string })[] = []
  for (const subject of stores) {
    progress(`${bench}: ${subject}`)
    using directory = temporaryDirectory()
    const request = { ...shape, subject, directory: directory.path, caskade, seconds, idleSeconds }
    lines.push({ bench, subject, ...(await runPhase<DiskRequest, DiskStats>(runUrl, request))[0]! })
  }
  const peaks = lines.map((line) => ({ ...line, diskBytes: line.peakBytes }))
  report(...lines, ...compare(peaks, isOurs, ({ diskBytes }) => 1 / diskBytes!))
}
save({ smallMib, largeMib, seconds, idleSeconds })
