import { mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'
import { startCaskadeCluster } from './caskade-cluster.js'
import { keysMax } from './scale-records.js'
import { connectionsPerNode, measureCopying, measureFill, measureLoad, measureRestart, pipeline } from './scale-run.js'

const usage = `npm run -s bench:scale -- [options]

Measures a cluster with many keys on this machine (Linux): bytes on disk for each key; processor time of an operation with
few keys, with all, and after a node was killed and started again; how long that start takes; and how fast the copies of a
lost node are made again. To save time, each node builds its tables directly. So this does not measure how fast clients
can load the keys, and the stores are fully compacted.

  --nodes N         from 4, default 10
  --keys N          from 100,000 to 100,000,000, default 10,000,000
  --seconds N       how long each load takes, and the warm-up before it, default 10
  --copy-seconds N  the copying is watched for at most so long, default 45
  --json            one JSON object per line instead of the tables
  --save            writes bench/results/scale-KEYS.json, after each measurement
`

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '10' },
    keys: { type: 'string', default: '10000000' },
    seconds: { type: 'string', default: '10' },
    'copy-seconds': { type: 'string', default: '45' },
    json: { type: 'boolean', default: false },
    save: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const fewKeys = 100_000
const nodes = Number(values.nodes)
const keys = Number(values.keys)
const seconds = Number(values.seconds)
const copySeconds = Number(values['copy-seconds'])
if (values.help || !(nodes >= 4 && keys >= fewKeys && keys <= keysMax && seconds > 0 && copySeconds > 0)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}
const { bavail, bsize } = statfsSync(tmpdir())
const neededBytes = keys * 350 + nodes * 300e6
if (bavail * bsize < neededBytes) {
  console.error(`${tmpdir()} needs ${Math.ceil(neededBytes / 1e9)} GB of free space`)
  process.exit(1)
}

const command = `npm run -s bench:scale -- ${process.argv.slice(2).join(' ')}`
const settings = {
  caskade: `${nodes} nodes, defaults (durability os), three copies; filled with ingest() at each node`,
  records: '12-byte keys, 100-byte values of which half compresses',
  load: `${connectionsPerNode * nodes} clients at the leaders, pipeline ${pipeline}, uniform, 70 % reads`,
}
const lines: object[] = []

function report(bench: string, figures: object): void {
  const line = { bench, subject: 'caskade', ...figures }
  lines.push(line)
  console.log(
    values.json ? JSON.stringify(line) : `${textTable([Object.keys(line), Object.values(line).map(String)])}\n`,
  )
  if (values.save) saveResults(`scale-${keys}`, { command, settings, lines })
}

const directory = mkdtempSync(join(tmpdir(), 'caskade-scale-'))
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
{
  await using cluster = await startCaskadeCluster(directory, nodes, fewKeys)
  const warmLoad = async (count: number) => {
    await measureLoad(cluster, count, seconds)
    return measureLoad(cluster, count, seconds)
  }
  report('scale-few-keys', await warmLoad(fewKeys))
  report('scale-fill', await measureFill(cluster, keys))
  report('scale-all-keys', await warmLoad(keys))
  report('scale-restart', await measureRestart(cluster, keys))
  report('scale-after-restart', await warmLoad(keys))
  report('scale-copying', await measureCopying(cluster, keys, copySeconds))
}
