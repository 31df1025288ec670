// Runs the nodes of a fixture with the code of a release, and sends the ports of the first one to its parent.
import assert from 'node:assert'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { configsOf, fixtures } from './fixture-nodes.js'

const [server, name, directory, count] = process.argv.slice(2) as [string, string, string, string]
const { startNode }: typeof import('@caskade/server') = await import(pathToFileURL(join(server, 'dist/index.js')).href)
const fixture = fixtures.find((each) => each.name === name)!
const load = (path: string) => import(pathToFileURL(join(server, '../../packages/cluster/dist', path)).href)
// With the default grace period, the first repaired times are stored only after a minute.
if (fixture.hasNestedBuckets) (await load('port/node-config.js')).defaultNodeConfig.tombstoneGraceMs = 2000
if (fixture.hasBacklog) {
  // With the default sizes, a backlog begins only after 128 MiB of writes.
  const journal = join(server, '../../packages/cluster/dist/strong/journal')
  // The second name is that of release 0.3.0.
  const deps = ['strong-deps.js', 'strong-parts.js'].map((file) => join(journal, file)).find(existsSync)!
  const { defaultStrongConfig } = await import(pathToFileURL(deps).href)
  Object.assign(defaultStrongConfig, { keptBytes: 64 << 10, checkpointBytes: 64 << 10 })
}
const configs = (await configsOf(fixture, directory)).slice(0, Number(count))
const recopy = fixture.hasOutages && { recopyAfterSeconds: 1 }
const repair = (fixture.hasNestedBuckets || fixture.state === 'future-fence') && { repairIntervalSeconds: 1 }
const nodes = await Promise.all(configs.map((config) => startNode({ ...config, ...recopy, ...repair })))

/** Stores what the release's repairs store, with its own code: a hidden value, and a checkpoint of the strong records. */
async function beginRepairs(): Promise<void> {
  const { HiddenValues } = await load('multi-master/convergence/hidden-values.js')
  const { KeptRecords } = await load('runtime/kept-records.js')
  const { node } = nodes[0]!.partitions!
  const store = node.replicaStore!
  for (let partition = 0; partition < node.topology!.partitions; partition++)
    for (const { key, record } of store.scan(partition, undefined, 100))
      if (Buffer.from(key).includes('cart:siblings')) new HiddenValues({ store }).add(partition, key, record)
  await node.syncState()
  await new KeptRecords(node.records).add(Date.now())
}

/** Begins to raise the N of `pair:` and to create `draft:`. Both need the node that has been stopped. */
async function beginBucketChanges(): Promise<void> {
  const { node } = nodes[0]!.partitions!
  const name = node.topology!.prefixes!.find(({ prefix }) => prefix === 'pair:')!.multiMaster
  const changes = [
    { type: 'alterBucket', name, options: { n: 3, r: 2, w: 2 } },
    { type: 'prefix', step: 'create', prefix: 'draft:', ttlMs: 0, options: undefined },
  ] as const
  for (const change of changes) assert.equal((await node.change(change, 30_000)).status, 'ok')
}

/** Begins to drain the first node and to lower the N of `cart:`. The last node stops meanwhile, so neither can finish. */
async function beginMoves(): Promise<void> {
  const { node } = nodes[0]!.partitions!
  const name = node.topology!.prefixes!.find(({ prefix }) => prefix === 'cart:')!.multiMaster
  assert.equal((await node.change({ type: 'drain', member: 1 }, 30_000)).status, 'ok')
  while (node.topology!.moves.length === 0) await sleep(10)
  await nodes.pop()!.close()
  assert.equal((await node.change({ type: 'alterBucket', name, options: { n: 2 } }, 30_000)).status, 'ok')
}

/** The third step of `caskade upgrade finish`. */
async function raiseProtocol(): Promise<void> {
  const change = { type: 'raiseProtocol', protocol: 11, ready: [1, 2, 3] } as const
  assert.equal((await nodes[0]!.partitions!.node.change(change, 30_000)).status, 'ok')
}

/** The first node's `LocalReplica`, which has the release's types. */
const firstReplica = () => Reflect.get(nodes[0]!.partitions!.node, 'core').node.local

const steps = {
  'stop the last node': () => nodes.pop()!.close(),
  'begin repairs': beginRepairs,
  'begin bucket changes': beginBucketChanges,
  'reset the streams': () => firstReplica().marks.reset(),
  'reset the streams of a bucket': () =>
    firstReplica().marks.reset([nodes[0]!.partitions!.node.topology!.buckets[1]!.number]),
  'distrust the records': () => Reflect.get(nodes[0]!.partitions!.node, 'core').node.unverified.addAll(),
  'mark the replicas as damaged': () => assert(nodes[0]!.partitions!.node.files!.distrust([...Array(16).keys()])),
  'begin moves': beginMoves,
  'raise the formats': () => Promise.all(nodes.map(({ partitions }) => partitions!.node.formats.raise())),
  'raise the protocol': raiseProtocol,
  async 'wait for a repair round'() {
    const { repairedMs } = firstReplica().watermarks
    while (repairedMs.includes(0)) await sleep(100)
  },
}
export type FixtureStep = keyof typeof steps

process.on('message', async (step: FixtureStep) => {
  await steps[step]()
  process.send!('done')
})
process.once('SIGTERM', () => Promise.all(nodes.map((node) => node.close())).then(() => process.exit()))
process.once('disconnect', () => process.exit())
process.send!({ resp: nodes[0]!.resp.port, http: nodes[0]!.http.port, lastHttp: nodes.at(-1)!.http.port })
