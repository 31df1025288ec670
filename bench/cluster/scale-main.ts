import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { option, startBench } from '../runner/index.js'
import { startCaskadeCluster } from './caskade-cluster.js'
import { keysMax } from './scale-records.js'
import { connectionsPerNode, measureCopying, measureFill, measureLoad, measureRestart } from './scale-run.js'

const { options, report, progress, save } = startBench('scale', {
  nodes: option.count(10, 'of the cluster', 4),
  keys: option.count(10_000_000, 'each needs 350 bytes of disk', 1000, keysMax),
  seconds: option.amount(10, 'of each load, and of the warm-up before it'),
  loadsOnly: option.flag('without the restart and the copying'),
  copySeconds: option.amount(45, 'the copying is watched for at most so long'),
})
const { nodes, keys, seconds, copySeconds } = options
const fewKeys = Math.min(100_000, keys)
const { bavail, bsize } = statfsSync(tmpdir())
const neededBytes = keys * 350 + nodes * 300e6
if (bavail * bsize < neededBytes) {
  console.error(`${tmpdir()} needs ${Math.ceil(neededBytes / 1e9)} GB of free space`)
  process.exit(1)
}

const settings = {
  caskade: `${nodes} nodes, defaults (durability interval), three copies; filled with ingest() at each node`,
  records: '12-byte keys, 100-byte values of which half compresses',
  load: `${connectionsPerNode * nodes} clients at the leaders, uniform, 70 % reads`,
}

await using cluster = await startCaskadeCluster(nodes, fewKeys)

async function add(bench: string, measure: () => Promise<object>): Promise<void> {
  progress(bench)
  report({ bench, subject: 'caskade', ...(await measure()) })
}

await add('scale-few-keys', () => measureLoad(cluster, fewKeys, 16, seconds))
await add('scale-fill', () => measureFill(cluster, keys))
for (const pipeline of [64, 1, 16])
  await add(`scale-all-keys-p${pipeline}`, () => measureLoad(cluster, keys, pipeline, seconds))
const later = {
  'scale-restart': () => measureRestart(cluster, keys),
  'scale-after-restart': () => measureLoad(cluster, keys, 16, seconds),
  'scale-copying': () => measureCopying(cluster, keys, copySeconds),
}
// After each step, so that a failure loses little.
save(settings, `${nodes}`)
for (const [bench, measure] of options.loadsOnly ? [] : Object.entries(later)) {
  await add(bench, measure)
  save(settings, `${nodes}`)
}
