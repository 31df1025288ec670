import { join } from 'node:path'
import { option, rounded, startBench, temporaryDirectory } from '../runner/index.js'
import { BulkCluster } from './bulk-cluster.js'

const { options, report, progress, save } = startBench('bulk', {
  keys: option.count(1_000_000, 'in the cluster', 1000),
  partitions: option.count(1024, 'of the cluster'),
})
const { keys } = options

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

await row('load', () => cluster.load(keys), keys)
await row('DBSIZE', async () => expectKeys('DBSIZE', await cluster.redis.dbsize()))
await row('SCAN', async () => {
  let found = 0
  for await (const page of cluster.redis.scanBufferStream({ count: 1000 })) found += page.length
  expectKeys('SCAN', found)
})
await row('export', () => cluster.caskade('export', file))
await row('backup', () => cluster.caskade('backup', 'run', target, '--once', '--no-encryption'))
await row('FLUSHALL', () => cluster.redis.flushall(), 0)
await row('restore', () => cluster.caskade('restore', target), keys)
await row('fourth node', () => cluster.grow(), keys)
await row('import', () => cluster.caskade('import', file), keys)
await row('index', () => cluster.caskade('index', 'put', 'by-city', 'city', '--prefix', 'user:'))
save({}, keys >= 10_000_000 && 'large')
