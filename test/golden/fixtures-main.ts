// Writes the archives of test/fixtures/released that are missing: `npm run build && node test/dist/golden/fixtures-main.js`.
// It builds each release from the git history, and lets it write. An archive never changes: later programs must open it.
import assert from 'node:assert'
import { type ChildProcess, execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { newKeys } from '@caskade/backup'
import { connect } from '@caskade/client'
import { EtcdProcess } from '@caskade/cluster/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { changesUpTo, newestCursor } from '../support/change-stream.js'
import { builtRelease } from '../support/released-program.js'
import { recordsOfServer } from '../support/stored-records.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import * as buckets from './fixture-buckets.js'
import { ask, missedRecords, type Ports, readContent, transfer, writeContent } from './fixture-content.js'
import { type FixturePast, lastKey, switchOnHistoryAndIndexes, writeFeatures } from './fixture-features.js'
import type { FixtureStep } from './fixture-node-main.js'
import {
  archiveOf,
  etcdHost,
  type Fixture,
  fencedKeys,
  fixtures,
  hasFeatures,
  hasHistory,
  hasProtocol11Features,
  releasedProtocolOf,
  writtenAtMs,
} from './fixture-nodes.js'

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url))

using clock = new TemporaryDirectory()
const env = { ...process.env, CLOCK_ERROR_FILE: join(clock.path, 'error') }
const setClock = (wallMs: number): void => writeFileSync(env.CLOCK_ERROR_FILE, `${wallMs - Date.now()}`)

async function start(main: string, { release }: Fixture, cwd: string, ...args: string[]): Promise<ChildProcess> {
  const execArgv = ['--import', pathOf('../chaos/wrong-clock-main.js')]
  return fork(pathOf(main), [await builtRelease(release), ...args], { cwd, env, execArgv }).on('exit', (code) => {
    if (code) throw new Error(`${main} has ended with ${code}`)
  })
}

for (const fixture of fixtures) {
  const archive = archiveOf(fixture)
  if (existsSync(archive)) continue
  using directory = new TemporaryDirectory()
  setClock(writtenAtMs)
  await write(fixture, directory.path)
  // Logs are allocated in advance, so most of their bytes are zeros.
  const plain = ['--sparse', '--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--mtime=@0']
  execFileSync('tar', [...plain, '-czf', archive, '.'], { cwd: directory.path })
  console.log(fixture.name)
}

async function write(fixture: Fixture, directory: string): Promise<void> {
  const { state } = fixture
  if (state === 'future-fence') return writeFutureFence(fixture, directory)
  await using etcd = state === 'etcd' ? await new EtcdProcess('http', etcdHost).start() : undefined
  await withNodes(fixture, directory, async (child, ports) => {
    await (fixture.hasNestedBuckets ? writeNestedBuckets : writeUsualContent)(fixture, directory, child, ports)
    if (state === 'moving') await perform(child, 'begin moves')
    if (state !== 'damaged') return
    for (const step of ['stop the last node', 'stop the last node', 'mark the replicas as damaged'] as const)
      await perform(child, step)
    await sleep(1000)
  })
  await etcd?.etcdctl('snapshot', 'save', join(directory, 'etcd.db'))
  if (state !== 'unfinished' && state !== 'formats-raised' && state !== 'finish-missed') return
  await withNodes({ ...fixture, release: '03ca02af' }, directory, async (child) => {
    if (state !== 'unfinished') await perform(child, 'raise the formats')
    if (state === 'finish-missed')
      for (const step of ['stop the last node', 'raise the protocol'] as const) await perform(child, step)
  })
}

/** Starts the first `count` nodes with the fixture's release, calls `work`, and ends them. */
async function withNodes(
  fixture: Fixture,
  directory: string,
  work: (child: ChildProcess, ports: Ports) => Promise<void>,
  count = fixture.nodes,
): Promise<void> {
  // A restart may leave the leaders a little uneven.
  const leadsMin = existsSync(join(directory, 'node-1')) ? 1 : Math.floor(16 / fixture.nodes)
  const child = await start('fixture-node-main.js', fixture, directory, fixture.name, '.', `${count}`)
  const [ports] = (await once(child, 'message')) as [Ports]
  while (count > 1 && !(await isComplete(fixture, ports, leadsMin))) await sleep(100)
  await work(child, ports)
  child.kill(fixture.end === 'killed' ? 'SIGKILL' : 'SIGTERM')
  await once(child, 'exit')
}

/** The first node runs repair rounds with its clock an hour ahead. The others join after the clock is corrected. */
async function writeFutureFence(fixture: Fixture, directory: string): Promise<void> {
  setClock(writtenAtMs + 3_600_000)
  const createBucket = async (_: ChildProcess, ports: Ports) => {
    assert.equal((await ask(ports, 'PUT', 'buckets/cart:', { kind: 'multi-master' }))[0], 200)
    await sleep(4000)
  }
  await withNodes(fixture, directory, createBucket, 1)
  setClock(writtenAtMs)
  rmSync(join(directory, 'node-1/CLOCK'), { force: true })
  await withNodes(fixture, directory, async (_, ports) => {
    for (const key of fencedKeys)
      await ask({ ...ports, http: ports.lastHttp! }, 'PUT', `kv/${key}?consistency=eventual`, { value: 'tea' })
    await sleep(3000)
    const reads = await Promise.all(fencedKeys.map((key) => ask(ports, 'GET', `kv/${key}?consistency=one`)))
    assert(
      reads.some(([status]) => status === 404),
      'the first node ignores the writes',
    )
  })
}

async function perform(child: ChildProcess, step: FixtureStep): Promise<void> {
  await Promise.all([once(child, 'message'), child.send(step)])
}

async function writeUsualContent(
  fixture: Fixture,
  directory: string,
  child: ChildProcess,
  ports: Ports,
): Promise<void> {
  if (hasHistory(fixture))
    writeFileSync(join(directory, 'past.json'), JSON.stringify(await writeWithPast(fixture, directory, ports)))
  else {
    await writeContent(fixture, ports)
    if (hasFeatures(fixture)) await writeFeatures(fixture, ports.resp)
  }
  if (fixture.hasOutages) await causeOutages(child, ports)
  // The answers list these keys, and reading them needs all nodes.
  if (fixture.hasBacklog)
    await setAll(
      ports,
      missedRecords.map(([key]) => [key, 'old']),
    )
  writeFileSync(join(directory, 'answers.ndjson'), `${(await readContent(fixture, ports)).join('\n')}\n`)
  if (fixture.hasBacklog) await fillBacklogs(child, ports)
  if (fixture.hasRepairs) await perform(child, 'begin repairs')
  if (fixture.state !== undefined) return
  // The end comes while transactions are under way.
  let moved = 0
  for (const first of [0, 1, 2, 5]) transfer(ports, first, () => moved++).catch(() => {})
  while (moved < 20) await sleep(1)
}

/** The end comes while the first node runs alone, with unfinished bucket changes and unpublished writes. */
async function writeNestedBuckets(
  fixture: Fixture,
  directory: string,
  child: ChildProcess,
  ports: Ports,
): Promise<void> {
  await buckets.createBuckets(ports)
  const firstCursor = await newestCursor(ports.http)
  await perform(child, 'reset the streams')
  await buckets.writeFirstRecords(ports)
  if (hasProtocol11Features(fixture)) await buckets.writeIndexedRecords(ports)
  await perform(child, 'wait for a repair round')
  await buckets.untilPublished(ports)
  const keys = await backUp(fixture, directory, ports, () => buckets.writeLaterRecords(ports))
  const changes = await buckets.changesSince(ports, firstCursor)
  const past: buckets.BucketsPast = { firstCursor, changes, keys, records: await buckets.readRecords(ports) }
  writeFileSync(join(directory, 'past.json'), JSON.stringify(past))
  await perform(child, 'stop the last node')
  await perform(child, 'begin bucket changes')
  await perform(child, 'stop the last node')
  await perform(child, 'reset the streams')
  await buckets.writeUnpublished(ports, 'spilled')
  // A mark is spilled once all its stages have timed out.
  await sleep(12_000)
  await buckets.writeUnpublished(ports, 'recent')
  if (!hasProtocol11Features(fixture)) return
  await perform(child, 'reset the streams of a bucket')
  await perform(child, 'distrust the records')
}

/** Writes both backup targets. Their bases have the present records, and their pieces those of `writeMore`. */
async function backUp(
  fixture: Fixture,
  directory: string,
  ports: Ports,
  writeMore: () => Promise<void>,
): Promise<FixturePast['keys']> {
  const keys = newKeys()
  const runner = await start('fixture-backup-main.js', fixture, directory, `${ports.resp}`, keys.writeKey)
  const backedUp = () => Promise.all([once(runner, 'message'), runner.send('reach')])
  await backedUp()
  await writeMore()
  await backedUp()
  runner.disconnect()
  await once(runner, 'exit')
  return keys
}

/** The bases of the targets have the plain records, and their pieces the others. */
async function writeWithPast(fixture: Fixture, directory: string, ports: Ports): Promise<FixturePast> {
  await switchOnHistoryAndIndexes(ports.resp)
  const firstCursor = await newestCursor(ports.http)
  await writeContent(fixture, ports)
  const keys = await backUp(fixture, directory, ports, () => writeFeatures(fixture, ports.resp))
  const client = await connect(`caskade://127.0.0.1:${ports.resp}`)
  const records = [...(await recordsOfServer(client))]
  await client.close()
  // Later releases include the multi-master buckets by default.
  const strongOnly = releasedProtocolOf(fixture) > 11 ? { multiMaster: false } : {}
  const changes = await changesUpTo(ports.http, firstCursor, lastKey, strongOnly)
  return { firstCursor, lastCursor: await newestCursor(ports.http), changes, records, keys }
}

/** Stops the last node, waits until its partitions have new copies, and puts the first node into maintenance. */
async function causeOutages(child: ChildProcess, ports: Ports): Promise<void> {
  await perform(child, 'stop the last node')
  while (!(await clusterOf(ports)).nodes.some(({ recopy }) => recopy?.phase === 'copied')) await sleep(100)
  const response = await fetch(`http://127.0.0.1:${ports.http}/api/v1/cluster/maintenance`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ nodes: [1], forMs: 7 * 86_400_000 }),
  })
  assert(response.ok, await response.text())
}

async function setAll({ resp }: Ports, records: readonly [key: string, value: string][]): Promise<void> {
  const redis = await RespClient.connect(resp)
  for (const [key, value] of records) assert.equal(await redis.call('SET', key, value), '+OK\r\n')
  redis.close()
}

/** Stops the last node, and writes until the journals of the others no longer have all that it misses. */
async function fillBacklogs(child: ChildProcess, ports: Ports): Promise<void> {
  await perform(child, 'stop the last node')
  while ((await clusterOf(ports)).spareNodes > 0) await sleep(100)
  await setAll(ports, missedRecords)
  const metrics = async () => (await fetch(`http://127.0.0.1:${ports.http}/metrics`)).text()
  while (Number(/^caskade_cluster_backlog_bytes (\d+)/m.exec(await metrics())![1]) < 512 << 10) await sleep(100)
}

interface ClusterReport {
  readonly spareNodes: number
  readonly nodes: readonly { leads: number; recopy?: { phase: string } }[]
}

async function clusterOf({ http }: Ports): Promise<ClusterReport> {
  return (await (await fetch(`http://127.0.0.1:${http}/api/v1/cluster`)).json()) as ClusterReport
}

async function isComplete(fixture: Fixture, ports: Ports, leadsMin: number): Promise<boolean> {
  const { spareNodes, nodes } = await clusterOf(ports)
  return spareNodes === Math.floor((fixture.replicas ?? 3) / 2) && nodes.every(({ leads }) => leads >= leadsMin)
}
