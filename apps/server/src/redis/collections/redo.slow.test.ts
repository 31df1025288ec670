import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { backup, restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { CaskadeError, damagedCollections, hiddenPrefix, hiddenSpace, isRedoKey, type Store } from '@caskade/engine'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { type Clients, clientsOf, emptyCluster, nodeOn } from '../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { LargeThread } from '../execution/large/large-thread.js'
import { LeaderBudget } from './leader-budget.js'

/* Every reader and every kind of copy must see a collection with its redo records. */

const pollOptions = { timeout: 60_000, interval: 20 }
const size = 1500
const numbers = Array.from({ length: size }, (_, i) => i)
const changed = numbers.filter((i) => i % 5 === 0)
const scoreOf = (i: number, round: number): number => (i % 5 === 0 ? ((7 * i + 100 * round) % size) + 0.5 : i)

const fill = ({ redis }: Clients, key: string): Promise<string> =>
  redis.last(`ZADD ${key} ${numbers.map((i) => `${i} member${i}`).join(' ')}`)

/** Changes a fifth of the members. A `TYPE` ends each write group. */
const change = ({ redis }: Clients, key: string, round = 0): Promise<string> =>
  redis.last(...changed.flatMap((i) => [`ZADD ${key} ${scoreOf(i, round)} member${i}`, `TYPE ${key}`]))

const expected = (round = 0): string =>
  `*${2 * size} ${numbers
    .toSorted((a, b) => scoreOf(a, round) - scoreOf(b, round))
    .map((i) => `member${i} ${scoreOf(i, round)}`)
    .join(' ')}`

/** Reads both trees. */
async function expectWhole({ redis }: Clients, key: string, round = 0): Promise<void> {
  const lookup = `ZMSCORE ${key} ${changed.map((i) => `member${i}`).join(' ')}`
  expect(await redis.all(`ZRANGE ${key} 0 -1 WITHSCORES`, lookup)).toEqual([
    expected(round),
    `*${changed.length} ${changed.map((i) => scoreOf(i, round)).join(' ')}`,
  ])
}

const pagesIn = (store: Store) => [...store.scan({ prefix: hiddenPrefix(hiddenSpace.page) })]
const redoIn = (store: Store): number =>
  pagesIn(store).filter(({ key, value }) => isRedoKey(key) && value.length > 2).length

function manifestVersion(directory: string): number {
  const [name] = readFileSync(join(directory, 'CURRENT'), 'utf8').split(' ')
  return readFileSync(join(directory, name!)).readUInt32LE(8)
}

const targetFormat = (target: string): number =>
  JSON.parse(readFileSync(join(target, 'repository.json'), 'utf8')).format

async function backUp({ server }: Clients, target: string): Promise<void> {
  await using client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  await backup(client, target, { encryption: false, once: true, jobs: 1 })
}

async function expectDirectory(directory: string, key: string, round = 0): Promise<void> {
  expect(manifestVersion(directory)).toBe(8)
  const node = await nodeOn(directory)
  await expectWhole(node, key, round)
  await node.server.close()
}

test('the directory, backups, exports and conversions of a standalone node', async () => {
  const [directory, early, late] = [await temporaryDirectory(), await temporaryDirectory(), await temporaryDirectory()]
  const from = await nodeOn(directory)
  await backUp(from, early)
  expect([manifestVersion(directory), targetFormat(early)]).toEqual([2, 2])
  await fill(from, 'board')
  await change(from, 'board')
  expect(redoIn(from.server.store)).toBeGreaterThan(30)
  // One target gets the collection in its changes, and the other in its base backup.
  for (const target of [early, late]) {
    await backUp(from, target)
    const restored = await temporaryDirectory()
    await restore(target, restored, { jobs: 1 })
    expect(targetFormat(target)).toBe(4)
    await expectDirectory(restored, 'board')
  }
  const [loadedDirectory, imported] = [await temporaryDirectory(), await emptyCluster()]
  const loaded = await nodeOn(loadedDirectory)
  await loaded.run(`restore ${late} --jobs 1`)
  await imported.run('import -', await from.run('export'))
  for (const node of [loaded, imported]) await expectWhole(node, 'board')
  expect(manifestVersion(loadedDirectory)).toBe(8)
  const { members } = (await from.http.get('board')).body
  expect(`*${2 * size} ${members.flat().join(' ')}`).toBe(expected())

  await from.server.close()
  const converted = join(await temporaryDirectory(), 'bitcask')
  expect(await caskade(['convert', directory, converted, '--store', 'bitcask'])).toMatchObject({ code: 0 })
  for (const each of [directory, converted]) {
    expect(await caskade(['check', each])).toMatchObject({ code: 0 })
    expect(manifestVersion(each)).toBe(8)
  }
  await expectWhole(await nodeOn(converted, { store: 'bitcask' }), 'board')
})

test('an encrypted node reads them after a restart, and collects them with their pages', async () => {
  const [directory, config] = [await temporaryDirectory(), { encryption: { keys: [Buffer.alloc(32, 7)] } }]
  const before = await nodeOn(directory, config)
  await fill(before, 'board')
  await change(before, 'board')
  await before.server.close()
  const after = await nodeOn(directory, config)
  expect(redoIn(after.server.store)).toBeGreaterThan(30)
  await expectWhole(after, 'board')
  await after.redis.last('UNLINK board')
  await expect.poll(() => pagesIn(after.server.store), pollOptions).toEqual([])
})

test('while the format cannot be raised, whole pages are written', async () => {
  const node = await nodeOn(await temporaryDirectory())
  await node.redis.last('SADD other a')
  vi.spyOn(node.server.store, 'raiseFormatSync').mockImplementation(() => {
    throw new CaskadeError('CASKADE_DISK_FULL', 'no space')
  })
  await fill(node, 'board')
  await change(node, 'board')
  await expectWhole(node, 'board')
  expect(redoIn(node.server.store)).toBe(0)
})

test('in a strong bucket beside a multi-master default: transactions, large commands, backups, failovers and moves', async () => {
  const config = { requestTimeoutMs: 60_000 }
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, defaultBucket: 'multi-master', config })
  const first = await clientsOf(cluster.node(1).server)
  expect((await first.http.create('s:', { kind: 'strong' })).status).toBe(200)
  await cluster.ready()
  const [a, b] = ['s:{a}', 's:{b}']
  for (const key of [a, b]) {
    await fill(first, key)
    await change(first, key)
  }
  for (const { server } of cluster.nodes) await expect.poll(() => redoIn(server.store), pollOptions).toBeGreaterThan(60)

  // One partition executes these, and fetches the pages of the other.
  const difference = `ZINTER 2 ${a} ${b} WEIGHTS 2 -1 WITHSCORES`
  expect(await first.redis.last(difference)).toBe(expected())
  const changes = [a, b].map((key) => `ZADD ${key} ${scoreOf(5, 1)} member5`)
  expect(await first.redis.last('MULTI', ...changes, 'EXEC')).toBe('*2 :0 :0')
  for (const key of [a, b]) await change(first, key, 1)
  const begin = vi.spyOn(LargeThread.prototype, 'begin')
  vi.spyOn(LeaderBudget.prototype, 'add').mockImplementationOnce(function (this: LeaderBudget) {
    throw this.offload()
  })
  onTestFinished(() => void vi.restoreAllMocks())
  expect([await first.redis.last(`ZRANGE ${a} 0 -1 WITHSCORES`), begin.mock.calls.length]).toEqual([expected(1), 1])
  await expectDirectory(JSON.parse(await first.run('backup -o json')).path, a, 1)

  const leader = cluster.leaderOf(a)
  await cluster.kill(leader)
  await cluster.ready()
  const next = await clientsOf(cluster.leaderOf(a).server)
  await expectWhole(next, a, 1)
  await change(next, a, 2)
  await cluster.restart(leader)
  const added = await cluster.add()
  await cluster.ready()
  await expectWhole(await clientsOf(added.server), a, 2)
  for (const { server } of cluster.nodes)
    await expect.poll(() => [...damagedCollections(server.store)], pollOptions).toEqual([])
  expect(redoIn(added.server.store)).toBeGreaterThan(30)
})
