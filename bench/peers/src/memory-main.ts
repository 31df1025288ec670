import { cpSync } from 'node:fs'
import {
  evictRecords,
  memoryCgroup,
  option,
  ownMemoryCgroup,
  runPhase,
  startBench,
  temporaryDirectory,
} from '@caskade/bench'
import { compare } from './measurement.js'
import { type MemoryRequest, type MemoryStats, memoryStores, recordBytes } from './memory-run.js'
import { isOurs } from './stores/all-peers.js'

const { options, report, progress, save, refuse } = startBench('memory', {
  stores: option.someOf(Object.keys(memoryStores), 'to measure'),
  keys: option.count(10_000_000, `of each store, with ${recordBytes} bytes for key and value`, 1000),
  shares: option.counts([1, 2, 4], 'the memory limit is the size of the data divided by each of these'),
  distributions: option.someOf(['uniform', 'zipf'], 'of the keys'),
  writes: option.count(30, 'percent of the requests', 0, 99),
  seconds: option.amount(15, 'of each trial, after as many to warm up'),
  cgroup: option.text('', 'a cgroup in which limited ones may be created; with cgroup v1, that of this process'),
})
const { stores, keys, shares, distributions, writes, seconds } = options
if (process.platform !== 'linux') refuse('This benchmark must run on Linux, whose cgroups limit the memory')

const runUrl = new URL('memory-run.js', import.meta.url).href
const common = { caskade: import.meta.resolve('caskade'), keys, writes, seconds }
const lines: (MemoryStats & { bench: string; subject: string })[] = []
for (const subject of stores) {
  progress(`${subject}: filling`)
  using filled = temporaryDirectory()
  await runPhase<MemoryRequest, never>(runUrl, { ...common, subject, directory: filled.path })
  for (const share of shares)
    for (const distribution of distributions) {
      const bench = `memory-1/${share}-${distribution}`
      progress(`${subject}: ${bench}`)
      using directory = temporaryDirectory()
      cpSync(filled.path, directory.path, { recursive: true })
      evictRecords(directory.path, true)
      using cgroup = memoryCgroup(options.cgroup || ownMemoryCgroup(), Math.floor((keys * recordBytes) / share))
      const request = { ...common, subject, directory: directory.path, distribution }
      const [stats] = await runPhase<MemoryRequest, MemoryStats>(runUrl, request, [], cgroup.path).catch((error) => {
        // The kernel kills a process that exceeds its limit.
        if (isOurs(subject) || !/ended early/.test(error.message)) throw error
        progress(`${subject} was killed`)
        return []
      })
      if (stats !== undefined) lines.push({ bench, subject, ...stats })
    }
}
const benches = [...new Set(lines.map(({ bench }) => bench))]
lines.sort((a, b) => benches.indexOf(a.bench) - benches.indexOf(b.bench))
report(...lines, ...compare(lines, isOurs))
save({ keys, writes, seconds })
