import { cursorOf, followHistory, type HistoryChange, hybridTimeOf } from '@caskade/engine'
import { describe, expect, test } from 'vitest'
import { cluster } from '../clusters/deployments.js'
import { type Deployment, keysOf, linksOf, write } from '../clusters/range-job-deployments.js'
import { hasChangeMessage, unpublishedMsOf } from '../loads/change-load.js'
import type { ModelDisk } from '../world/disk.js'

const marksPartition = 0xfffd
const keys = (count: number, stem = 'k') => keysOf(count, (i) => `m:{${stem}${i}}`)
const setHistory = ({ use }: Deployment, isOn: boolean) =>
  use(({ history }) => history.set(isOn && { keepMs: 2 ** 50 }))
const storedMarks = ({ world }: Deployment, node: number) =>
  (world.nodes[node]!.disk as ModelDisk).store.scan(marksPartition, undefined, 1e6).length
const ages = ({ world }: Deployment) => world.nodes.flatMap((node) => unpublishedMsOf(node) ?? [])

async function withBucket(settings = {}, nodes = 3) {
  const deployment = await cluster(1, nodes)
  await deployment.use(({ clusterParts }) =>
    clusterParts!.bucketSettings.put('m:', { kind: 'multi-master', ...settings }),
  )
  return deployment
}

/** Returns a function that waits until all is published, and returns the events since its last call. */
async function follow(deployment: Deployment, prefix = '') {
  const { world, use, advance } = deployment
  await setHistory(deployment, true)
  const first = await use(({ history }) => history.read({}))
  const selection = { prefix: Buffer.from(prefix), multiMaster: true }
  let since = cursorOf(first.id, first.end)
  return async () => {
    for (let i = 0; i < 120 && (i < 3 || ages(deployment).some(Boolean)); i++) await advance(1000)
    expect(ages(deployment).filter(Boolean)).toEqual([])
    const events: HistoryChange[] = []
    const now = hybridTimeOf(world.nodes[0]!.wallMs)
    for (let time = 0; time <= now;) {
      const page = await use(({ history }) => history.read({ ...selection, since, waitMs: 100 }))
      events.push(...page.changes)
      since = cursorOf(page.id, page.end)
      time = page.end.time
    }
    return events.map(({ type, key, value }) => `${type} ${Buffer.from(key)} ${Buffer.from(value).subarray(0, 20)}`)
  }
}

const puts = (names: string[], value = '{"n":1}') => names.map((name) => `put ${name} ${value}`).sort()

test('in a healthy cluster, each write is published once', async () => {
  const deployment = await withBucket()
  const events = await follow(deployment)
  await write(deployment, keys(200))
  expect((await events()).sort()).toEqual(puts(keys(200)))
  expect(await events()).toEqual([])
  // Only the record with the state of the marks is left.
  expect([0, 1, 2].map((node) => storedMarks(deployment, node))).toEqual([1, 1, 1])
})

test('with the history off, nodes store no marks and send no messages about them', async () => {
  const deployment = await withBucket()
  await follow(deployment)
  await write(deployment, keys(50))
  await setHistory(deployment, false)
  await deployment.advance(1000)
  let frames = 0
  deployment.world.onFrame = (frame) => {
    if (hasChangeMessage(frame)) frames++
  }
  await write(deployment, keys(50))
  await deployment.advance(5000)
  expect([frames, ...[0, 1, 2].map((node) => storedMarks(deployment, node))]).toEqual([0, 0, 0, 0])
})

test('a replica that catches up or is refilled does not publish the keys again', async () => {
  const deployment = await withBucket()
  const { world, advance } = deployment
  const events = await follow(deployment)
  const node = world.nodes[2]!
  node.kill()
  await advance(8000)
  await write(deployment, keys(200))
  expect(await events()).toHaveLength(200)
  const stored = () => {
    const { store } = node.disk as ModelDisk
    return store.partitions().flatMap((each) => (each < 1024 ? store.scan(each, undefined, 1000) : [])).length
  }

  node.start()
  await advance(20_000)
  expect([await events(), stored()]).toEqual([[], 200])

  node.loseDisk()
  node.start()
  await advance(60_000)
  expect([await events(), stored()]).toEqual([[], 200])
})

test('an isolated node keeps one mark for each key, and publishes its writes after a week', async () => {
  const deployment = await withBucket({ r: 1, w: 1 })
  const { world, command, advance } = deployment
  const events = await follow(deployment)
  const heal = world.network.cut(linksOf(world, 1))
  await advance(8000)
  const writeAll = async (value: string) => {
    for (const key of keys(20)) expect(await command('SET', key, value)).toBe('+OK\r\n')
    await advance(10_000)
    return storedMarks(deployment, 1)
  }
  const once = await writeAll('old')
  for (let i = 0; i < 3; i++) await writeAll('newer')
  expect(await writeAll('last')).toBe(once)
  expect(ages(deployment)[1]).toBeGreaterThan(50_000)

  world.nodes[1]!.kill()
  for (const node of world.nodes) node.jumpClock(7 * 86_400_000)
  await advance(30_000)
  world.nodes[1]!.start()
  await advance(8000)
  expect(ages(deployment)[1]).toBeGreaterThan(7 * 86_400_000)
  heal()
  expect([...new Set(await events())].sort()).toEqual(puts(keys(20), 'last'))
})

test('a node that learns late that the history is on publishes the writes that it has taken meanwhile', async () => {
  const deployment = await withBucket({ r: 1, w: 1 })
  const { world, command, advance } = deployment
  await write(deployment, keys(50, 'before'))
  await advance(60_000)
  const heal = world.network.cut(linksOf(world, 1))
  await advance(8000)
  const events = await follow(deployment)
  expect(await command('SET', 'm:{late}', 'value')).toBe('+OK\r\n')
  heal()
  await advance(5000)
  expect(await events()).toContain('put m:{late} value')
})

test.each(['while it runs', 'at its start'])('a node that finds its marks corrupt %s causes a reset', async (when) => {
  const deployment = await withBucket({ r: 1, w: 1 })
  const { world, command, advance } = deployment
  const events = await follow(deployment)
  const node = world.nodes[1]!
  const heal = world.network.cut(linksOf(world, 1))
  await advance(8000)
  for (const key of keys(5)) await command('SET', key, 'alone')
  await advance(10_000)
  if (when === 'at its start') node.stop()
  const { store } = node.disk as ModelDisk
  const [, ...marks] = store.scan(marksPartition, undefined, 100)
  for (const { key } of marks) store.corrupt(marksPartition, key)
  if (when === 'at its start') node.start()
  heal()
  expect(await events()).toContain('reset  ')
  await write(deployment, keys(1, 'later'))
  expect(await events()).toContain('put m:{later0} {"n":1}')
})

test('a value that expires before it is published is no deletion', async () => {
  const deployment = await withBucket()
  const events = await follow(deployment)
  expect(await deployment.command('SET', 'm:{brief}', 'value', 'PX', '5')).toBe('+OK\r\n')
  expect(await events()).toEqual(['put m:{brief} value'])
})

test('the keys of a deleted bucket are published as deletions, and no mark is left', async () => {
  const deployment = await withBucket()
  const { use } = deployment
  const events = await follow(deployment)
  await write(deployment, keys(30))
  await events()
  await use((router) => router.deletePrefix(Buffer.from('m:'), {}, {}))
  await use(({ clusterParts }) => clusterParts!.bucketSettings.delete('m:'))
  await write(deployment, keys(1), Buffer.from('strong'))
  const found = await events()
  expect(found).toEqual(expect.arrayContaining(keys(30).map((key) => `delete ${key} `)))
  expect(found.at(-1)).toBe('put m:{k0} strong')
})

describe('beside a bucket in trouble', () => {
  /** The troubled bucket is `t:`. `m:` and the nested `t:in:` have the default quorums. */
  async function withTroubledBucket(settings: object) {
    const deployment = await withBucket()
    for (const [prefix, each] of Object.entries({ 't:': settings, 't:in:': {} }))
      await deployment.use(({ clusterParts }) =>
        clusterParts!.bucketSettings.put(prefix, { kind: 'multi-master', ...each }),
      )
    await setHistory(deployment, true)
    return deployment
  }

  /** Writes keys of `t:`, of which those without a live replica fail. */
  const writeTroubled = (deployment: Deployment, count: number) =>
    write(
      deployment,
      keysOf(count, (i) => `t:{${i}}`),
    )

  /** Whether the snapshot of a stream ends within 5 s. Its records do not matter here. */
  const snapshotEnds = ({ use }: Deployment, prefix: string) =>
    use(async ({ history, env: { runtime } }) => {
      const controller = new AbortController()
      const cancel = runtime.after(5000, () => controller.abort())
      const selection = { prefix: Buffer.from(prefix), multiMaster: true, signal: controller.signal }
      const events = followHistory(history, { ...selection, since: 'snapshot', async *records() {} }, runtime)
      try {
        for await (const batch of events) if (batch.some(({ type }) => type === 'progress')) break
      } catch (error) {
        if (!controller.signal.aborted) throw error
      }
      cancel()
      return !controller.signal.aborted
    })

  async function prefixesWhere(holds: (prefix: string) => Promise<boolean>): Promise<string[]> {
    const found: string[] = []
    for (const prefix of ['', 'm:', 'm:a', 't', 't:', 't:a', 't:in', 't:in:', 't:in:a'])
      if (await holds(prefix)) found.push(prefix)
    return found
  }
  const covering = ['', 't', 't:', 't:a', 't:in']

  test('a snapshot waits only if it covers the bucket that has no majority', async () => {
    const deployment = await withTroubledBucket({ n: 2, r: 1, w: 1 })
    deployment.world.nodes[2]!.kill()
    await deployment.advance(8000)
    await writeTroubled(deployment, 50)
    await deployment.advance(3000)
    expect(await prefixesWhere(async (prefix) => !(await snapshotEnds(deployment, prefix)))).toEqual(covering)
  })

  test.each<[string, object, (deployment: Deployment) => Promise<void>]>([
    [
      'the loss of its only replica',
      { n: 1, r: 1, w: 1 },
      async ({ world, advance }) => {
        world.nodes[2]!.loseDisk()
        world.nodes[2]!.start()
        await advance(60_000)
      },
    ],
    [
      'a power cut',
      { r: 1, w: 1 },
      async ({ world, advance }) => {
        world.nodes[2]!.crash()
        world.nodes[2]!.start()
        await advance(20_000)
      },
    ],
  ])('%s resets only the streams that cover the bucket', async (_, settings, strike) => {
    const deployment = await withTroubledBucket(settings)
    const readers = new Map<string, () => Promise<string[]>>()
    await prefixesWhere(async (prefix) => readers.set(prefix, await follow(deployment, prefix)).size > 0)
    await writeTroubled(deployment, 50)
    await deployment.advance(3000)
    await strike(deployment)
    expect(await prefixesWhere(async (prefix) => (await readers.get(prefix)!()).includes('reset  '))).toEqual(covering)
  })

  test('other buckets are published at once while its reads wait for a replica', async () => {
    const deployment = await withTroubledBucket({ n: 2, r: 1, w: 1 })
    const { world, use, advance } = deployment
    // The node is alive, but answers no reads, as during a refetch.
    world.nodes[2]!.process!.node!.local.watermarks.incomplete.has = () => true
    const { id, end } = await use(({ history }) => history.read({}))
    await writeTroubled(deployment, 3000)
    await advance(300)
    // Only a leader that stores a write publishes it unasked.
    const { clusterParts } = deployment.routers[0]!
    const leaderOf = (key: string) =>
      world.topology!.rows[clusterParts!.partitions.of(Buffer.from(key), 0, key.length)]!.at(-1)!.leader
    const healthy = keys(100).filter((key) => leaderOf(key) !== 3)
    await write(deployment, healthy)
    await advance(500)
    const request = { since: cursorOf(id, end), prefix: Buffer.from('m:'), multiMaster: true }
    expect((await use(({ history }) => history.read(request))).changes).toHaveLength(healthy.length)
  })
})
