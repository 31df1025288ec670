import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { option, startBench } from '../runner/index.js'
import { startCaskadeCluster } from './caskade-cluster.js'
import { keysMax } from './scale-records.js'
import { connectionsPerNode, measureCopying, measureFill, measureLoad, measureRestart, pipeline } from './scale-run.js'

const fewKeys = 100_000
const { options, report, progress, save } = startBench('scale', {
  nodes: option.count(10, 'of the cluster', 4),
  keys: option.count(10_000_000, 'each needs 350 bytes of disk', fewKeys, keysMax),
  seconds: option.amount(10, 'of each load, and of the warm-up before it'),
  copySeconds: option.amount(45, 'the copying is watched for at most so long'),
})
const { nodes, keys, seconds, copySeconds } = options
const { bavail, bsize } = statfsSync(tmpdir())
const neededBytes = keys * 350 + nodes * 300e6
if (bavail * bsize < neededBytes) {
  console.error(`${tmpdir()} needs ${Math.ceil(neededBytes / 1e9)} GB of free space`)
  process.exit(1)
}

const settings = {
  caskade: `${nodes} nodes, defaults (durability os), three copies; filled with ingest() at each node`,
  records: '12-byte keys, 100-byte values of which half compresses',
  load: `${connectionsPerNode * nodes} clients at the leaders, pipeline ${pipeline}, uniform, 70 % reads`,
}

await using cluster = await startCaskadeCluster(nodes, fewKeys)
const warmLoad = (count: number) =>
  measureLoad(cluster, count, seconds).then(() => measureLoad(cluster, count, seconds))
for (const [bench, measure] of Object.entries({
  'scale-few-keys': () => warmLoad(fewKeys),
  'scale-fill': () => measureFill(cluster, keys),
  'scale-all-keys': () => warmLoad(keys),
  'scale-restart': () => measureRestart(cluster, keys),
  'scale-after-restart': () => warmLoad(keys),
  'scale-copying': () => measureCopying(cluster, keys, copySeconds),
})) {
  progress(bench)
  report({ bench, subject: 'caskade', ...(await measure()) })
  save(settings)
}
