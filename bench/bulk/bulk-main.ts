import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { option, rounded, startBench, temporaryDirectory } from '../runner/index.js'
import { BulkCluster } from './bulk-cluster.js'

const { options, report, progress, save } = startBench('bulk', {
  keys: option.count(1_000_000, 'in the cluster', 1000),
  partitions: option.count(1024, 'of the cluster'),
  multiMaster: option.flag('the keys are in a multi-master bucket, with N=3, R=W=2 and lww'),
})
const { keys, multiMaster } = options

using directory = temporaryDirectory()
await using cluster = await BulkCluster.start(options.partitions)
const [file, target] = [join(directory.path, 'all.ndjson'), join(directory.path, 'target')]
let loadUs: number | undefined

function expectKeys(what: string, found: number, expected = keys): void {
  if (found !== expected) throw new Error(`${what} has found ${found} keys instead of ${expected}`)
}

/** `keysAfter`: checked outside of the measured time. */
async function row(bench: string, work: () => Promise<unknown>, keysAfter?: number): Promise<void> {
  progress(bench)
  const { nodesUs, commandUs, ...usage } = await cluster.measure(work)
  loadUs ??= nodesUs
  const timesLoad = rounded((nodesUs + commandUs) / loadUs, 3)
  report({
    bench,
    keys,
    nodesUsPerKey: rounded(nodesUs / keys),
    commandUsPerKey: rounded(commandUs / keys),
    timesLoad,
    ...usage,
  })
  if (keysAfter !== undefined) expectKeys(`DBSIZE after ${bench}`, await cluster.redis.dbsize(), keysAfter)
}

async function digestOfFile(): Promise<string> {
  const hash = createHash('sha256')
  await pipeline(createReadStream(file), hash)
  return hash.digest('hex')
}

if (multiMaster) await cluster.caskade('bucket', 'put', 'user:', '--kind', 'multi-master')
await row('load', () => cluster.load(keys), keys)
await row('DBSIZE', async () => expectKeys('DBSIZE', await cluster.redis.dbsize()))
await row('SCAN', async () => {
  let found = 0
  for await (const page of cluster.redis.scanBufferStream({ count: 1000 })) found += page.length
  expectKeys('SCAN', found)
})
await row('export', () => cluster.caskade('export', file))
if (multiMaster) {
  await row('restart', () => cluster.restart(), keys)
  await row('lost disk', () => cluster.loseDisk(keys), keys)
}
await row('backup', () => cluster.caskade('backup', 'run', target, '--once', '--no-encryption'))
await row('FLUSHALL', () => cluster.redis.flushall(), 0)
// A restore brings its own buckets.
if (multiMaster) await cluster.wipe()
await row('restore', () => cluster.caskade('restore', target), keys)
if (multiMaster) {
  const before = await digestOfFile()
  await cluster.caskade('export', file)
  if ((await digestOfFile()) !== before) throw new Error('the restored records differ from those that were loaded')
} else {
  await row('fourth node', () => cluster.grow(), keys)
  await row('import', () => cluster.caskade('import', file), keys)
  await row('index', () => cluster.caskade('index', 'put', 'by-city', 'city', '--prefix', 'user:'))
}
save({}, [keys >= 10_000_000 && 'large', multiMaster && 'multi-master'].filter(Boolean).join('-'))
