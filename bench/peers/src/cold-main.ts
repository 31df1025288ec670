import { option, runPhase, startBench, temporaryDirectory } from '@caskade/bench'
import { type ColdRequest, type ColdStats, valueBytes } from './cold-run.js'
import { compare } from './measurement.js'
import { isOurs } from './stores/all-peers.js'
import { byteStores } from './stores/byte-stores.js'

const { options, report, progress, save, refuse } = startBench('cold', {
  stores: option.someOf(Object.keys(byteStores), 'to measure'),
  keys: option.count(1_000_000, 'of each store, with values of 1,000 bytes', 200),
  reads: option.count(200, 'in each round; with many more, the page cache fills up'),
  rounds: option.count(5, 'of each workload, after one to warm up'),
})
const { stores, keys, reads, rounds } = options
if (process.platform !== 'linux') refuse('This benchmark must run on Linux, whose page cache it empties')

const runUrl = new URL('cold-run.js', import.meta.url).href
const caskade = import.meta.resolve('caskade')
const lines: (ColdStats & { subject: string })[] = []
for (const subject of stores) {
  progress(subject)
  using directory = temporaryDirectory()
  const run = (action: ColdRequest['action'], mappedBytes?: number): Promise<ColdStats[]> => {
    const request = { action, subject, directory: directory.path, caskade, mappedBytes, keys, reads, rounds }
    return runPhase<ColdRequest, ColdStats>(runUrl, request)
  }
  await run('fill')
  lines.push(...(await run('read')).map((stats) => ({ ...stats, subject })))
  if (subject !== 'caskade-lsm') continue
  // An LSM store reads differently once it exceeds `mappedBytes`, as one that is larger than the memory does.
  const large = await run('read', Math.floor((keys * valueBytes) / 4))
  lines.push(...large.map((stats) => ({ ...stats, subject: 'caskade-lsm-large' })))
}
const benches = [...new Set(lines.map(({ bench }) => bench))]
lines.sort((a, b) => benches.indexOf(a.bench) - benches.indexOf(b.bench))
report(...lines, ...compare(lines, isOurs))
save({ keys, reads, rounds })
