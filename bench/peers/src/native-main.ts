import { option, startBench, temporaryDirectory } from '@caskade/bench'
import { type DbBenchReport, dbBenchArguments, runDbBench } from './db-bench.js'
import { compare, type Measurement } from './measurement.js'
import { measurePhase } from './store-run.js'
import { isOurs, peers } from './stores/all-peers.js'

const { options, report, progress, save } = startBench('native', {
  keys: option.count(1_000_000, 'of each store', 1000),
  dbBench: option.text('db_bench', 'its program (Debian: apt-get install rocksdb-tools)'),
})
const { keys, dbBench: program } = options
const subject = 'caskade-lsm'

async function measureRocksdb(): Promise<DbBenchReport> {
  using directory = temporaryDirectory()
  progress('rocksdb')
  try {
    return await runDbBench(program, directory.path, keys)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    console.error(
      `there is no program ${program}: install it (Debian and Ubuntu: apt-get install rocksdb-tools), ` +
        'or name another one with --db-bench PATH',
    )
    process.exit(1)
  }
}

const { measurements: theirs, version, hasAssertions } = await measureRocksdb()
const ours: Measurement[] = []
const directory = temporaryDirectory().path
for (const phase of ['fill', 'read'] as const) {
  progress(`${subject}: ${phase}`)
  const found = await measurePhase({ subject, phase, directory, keys, valueBytes: 100 })
  ours.push(...found.filter(({ bench }) => theirs.some((other) => other.bench === bench)))
}
const settings = {
  [subject]: peers[subject]!.settings,
  rocksdb:
    `db_bench of RocksDB ${version}, ${hasAssertions ? 'built with assertions, which make it slower' : 'release build'}: ` +
    dbBenchArguments('DIRECTORY', keys).join(' '),
}
report(...ours, ...theirs, ...compare([...ours, ...theirs], isOurs))
for (const [name, text] of Object.entries(settings)) report({ subject: name, settings: text })
if (hasAssertions) console.error(`${program} was built with assertions: a release build of RocksDB is faster.`)
save({})
