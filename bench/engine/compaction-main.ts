import { spawnSync } from 'node:child_process'
import { root } from '../report/results.js'
import { inTurns, median, medianRatio, option, rounded, startBench } from '../runner/index.js'
import { measureJobs, measureOpens, type Times } from './job-times.js'
import { measureOverwrites, memoryBytes } from './overwrite-run.js'
import { measureRocksdbJobs } from './rocksdb-jobs.js'

const { options, report, progress, save } = startBench('compaction', {
  rows: option.someOf(['jobs', 'reopen', 'overwrite'], 'see above'),
  flushWrites: option.count(400_000, 'of jobs: writes for each flush', 10_000, 5_000_000),
  reopenKeys: option.count(1_000_000, 'of reopen', 1, 5_000_000),
  rounds: option.count(3, 'of jobs and reopen, of which the median counts'),
  against: option.checkout('which takes turns in jobs and reopen'),
  dbBench: option.text('db_bench', 'the program of RocksDB for jobs (Debian: apt-get install rocksdb-tools)'),
  keys: option.counts([1_000_000, 10_000_000], 'of overwrite; the last is compared with the first', 1, 1e10 - 1),
})
const { rows, flushWrites, reopenKeys, rounds, against, dbBench } = options
const settings: Record<string, unknown> = { memoryBytes }

type Subject = [name: string, measure: () => Promise<Times>]

const releases = (measure: (checkout: string) => Promise<Times>): Subject[] =>
  Object.entries({ caskade: root, ...(against !== undefined && { against }) }).map(([name, path]) => [
    name,
    () => measure(path),
  ])

/** The first subject is compared with the others. */
async function compare(field: string, subjects: readonly Subject[]): Promise<void> {
  const found = await inTurns(subjects, { rounds }, ([name, measure]) => {
    progress(name)
    return measure()
  })
  for (const row of Object.keys(found[0]![0]!)) {
    const bench = `compaction-${row}`
    const us = found.map((all) => all.map((times) => times[row]!))
    for (const [i, [subject]] of subjects.entries()) {
      report({ bench, subject, [field]: rounded(median(us[i]!), 3) })
      const times = medianRatio(us[0]!, us[i]!)
      if (i > 0)
        report({ bench, subject: 'caskade', bestPeer: subject, ratio: rounded(1 / times), times: rounded(times) })
    }
  }
}

if (rows.includes('jobs')) {
  const subjects = releases((checkout) => measureJobs(checkout, flushWrites))
  settings.rocksdb = spawnSync(dbBench, ['--version'], { encoding: 'utf8' }).stdout?.trim()
  if (settings.rocksdb === undefined) console.error(`${dbBench} is not there: that part is left out`)
  else subjects.push(['rocksdb', () => measureRocksdbJobs(dbBench, flushWrites)])
  await compare('cpuUsPerRecord', subjects)
}

if (rows.includes('reopen'))
  await compare(
    'openUs',
    releases((checkout) => measureOpens(checkout, reopenKeys)),
  )

if (rows.includes('overwrite')) {
  const results: Awaited<ReturnType<typeof measureOverwrites>>[] = []
  for (const keys of options.keys) results.push(await measureOverwrites(keys))
  const [first, last] = [results[0]!, results.at(-1)!]
  const ratio = rounded(last.operationUs / first.operationUs)
  report(...results, { bench: 'compaction', subject: `${last.keys} keys`, bestPeer: `${first.keys} keys`, ratio })
}
save(settings)
