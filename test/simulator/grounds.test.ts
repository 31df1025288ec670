import { hiddenPrefix, hiddenSpace, historyKeys, type KeyRange, pageKeys } from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { openInline, PowerCutStorage, SimulatedRuntime } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { RespServer, Router, UserCatalog } from '@caskade/server/simulated'
import { describe, expect, onTestFinished, test } from 'vitest'
import { caskadeCluster } from './caskade-cluster.js'
import { collectionPlan } from './collection-plans.js'
import { Trace } from './trace.js'
import { modelDisk, World } from './world.js'

/** A database in simulated time. */
interface Place {
  readonly routers: readonly Router[]
  command(...words: string[]): Promise<unknown>
  /** Lets time pass until the call has ended. */
  use<T>(call: (router: Router) => Promise<T>, node?: number): Promise<T>
  advance(ms: number): Promise<void>
}

async function directory(): Promise<Place> {
  const runtime = new SimulatedRuntime()
  const options = { runtime, clock: runtime.wallMs, memtableBytes: 1 << 20 }
  const store = await openInline(new PowerCutStorage({ mapped: false }), options)
  const router = new Router({ store, runtime })
  const server = new RespServer({ store, router })
  const client = await RespClient.connect((await server.listen(0, '127.0.0.1')).port)
  onTestFinished(async () => {
    client.close()
    await runtime.finish(server.close(0))
    await store.close()
  })
  return {
    routers: [router],
    command: (...words) => client.call(...words),
    use: (call) => runtime.finish(call(router)),
    advance: (ms) => runtime.advance(ms),
  }
}

async function cluster(): Promise<Place & { world: World }> {
  const drawn = collectionPlan(1, [])
  const plan = { ...drawn, nodes: 3, replicas: 3, strong: { ...drawn.strong!, owners: 3, config: {} } }
  const times = { latencyMs: [1, 3], syncMs: [1, 3] } as const
  const world = new World({
    seed: 1,
    ...times,
    ...caskadeCluster(plan),
    makeDisk: modelDisk,
    trace: new Trace(undefined),
  })
  for (const node of [0, 1, 2].map(() => world.addNode())) node.start()
  await world.run(3000)
  onTestFinished(() => expect(world.failures).toEqual([]))
  const servers = world.nodes.map(({ process }) => process!.server!)
  async function ended<T>(begin: (end: (result?: T, error?: Error) => void) => void): Promise<T> {
    let outcome: [T?, Error?] | undefined
    begin((...given) => (outcome = given))
    await world.run(world.nowMs + 60_000, () => outcome !== undefined)
    const [result, error] = outcome!
    if (error !== undefined) throw error
    return result!
  }
  return {
    world,
    routers: servers.map(({ router }) => router),
    command: (...words) => ended<string>((end) => servers[1]!.call(words, end)),
    use: (call, node = 0) => ended((end) => servers[node]!.use(call, end)),
    advance: (ms) => world.run(world.nowMs + ms),
  }
}

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const stored = ({ routers }: Place, range: KeyRange) =>
  Math.max(...routers.map(({ store }) => [...store.scan(range)].length))
const statuses = ({ routers }: Place, task: string) => routers.map(({ ground }) => ground.tasks.status(task))
const elements = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(100, '.'))
const user = { name: 'reader', id: '1', isOn: true, passwords: [], selectors: [] }

describe.each([
  ['a directory', directory],
  ['a cluster', cluster],
])('on %s', (_, start) => {
  test('an index gets older and newer records, and a dropped one leaves no entry', async () => {
    const place = await start()
    const { command, use, advance, routers } = place
    for (let n = 0; n < 60; n++) await command('SET', `{${n}}`, JSON.stringify({ n }))
    expect(await use(({ indexes }) => indexes.create('by-n', { paths: ['n'] }))).toBe(true)
    for (const { ground } of routers) expect(ground.catalog?.indexes).toMatchObject([{ name: 'by-n' }])
    await command('SET', '{7}', '{"n":100}')
    await command('DEL', '{59}')
    await advance(3000)
    const { entries } = await use(({ indexes }) => indexes.query('by-n', { gte: 57 }), 2)
    expect(entries.map(({ key }) => text(key))).toEqual(['{57}', '{58}', '{7}'])
    expect(statuses(place, 'index-builder').filter(({ succeededAt }) => succeededAt > 0)).toHaveLength(1)
    const ofIndexes = { prefix: hiddenPrefix(hiddenSpace.index) }
    expect(stored(place, ofIndexes)).toBe(59)
    expect(await use(({ indexes }) => indexes.drop('by-n'), 1)).toBe(true)
    await expect(use(({ indexes }) => indexes.query('by-n'), 2)).rejects.toMatchObject({
      code: 'CASKADE_UNKNOWN_INDEX',
    })
    await advance(3000)
    expect(stored(place, ofIndexes)).toBe(0)
  })

  test('the history has each change until it is too old, and nothing when it is off', async () => {
    const place = await start()
    const { command, use, advance, routers } = place
    const { runtime } = routers[0]!
    await use(({ history }) => history.set({ keepMs: 10_000 }))
    await advance(10)
    const since = runtime.wallMs()
    const read = async (since: number) =>
      (await use(({ history }) => history.read({ since }), 2)).changes.map(({ type, key }) => `${type} ${text(key)}`)
    await command('SET', '{a}', '1')
    await command('DEL', '{a}')
    await advance(9000)
    expect(await read(since)).toEqual(['put {a}', 'delete {a}'])
    await advance(500)
    const later = runtime.wallMs()
    expect(await read(later)).toEqual([])
    expect(runtime.wallMs() - later, 'an idle database lets no reader wait').toBeLessThan(200)
    await advance(3000)
    await command('SET', '{b}', '1')
    await advance(2000)
    await expect(read(since)).rejects.toMatchObject({ code: 'CASKADE_TOO_OLD' })
    expect([await read(later), stored(place, historyKeys)]).toEqual([['put {b}'], 1])
    await use(({ history }) => history.set(false), 1)
    await advance(3000)
    await expect(read(later)).rejects.toMatchObject({ code: 'CASKADE_HISTORY_OFF' })
    expect(stored(place, historyKeys)).toBe(0)
  })

  test('the collector finds the pages of replaced and expired collections by itself, but not during a restore', async () => {
    const place = await start()
    const { command, advance } = place
    await command('RPUSH', '{kept}', ...elements)
    await advance(500)
    const ofOne = stored(place, pageKeys)
    expect(ofOne).toBeGreaterThan(2)
    for (const key of ['{replaced}', '{expired}']) await command('RPUSH', key, ...elements)
    await command('SET', restoreKey, '{}')
    await command('SET', '{replaced}', 'text')
    await command('PEXPIRE', '{expired}', '1000')
    await advance(61_000)
    expect(stored(place, pageKeys)).toBe(3 * ofOne)
    await command('DEL', restoreKey)
    await advance(61_000)
    expect(stored(place, pageKeys)).toBe(ofOne)
    expect(await command('LINDEX', '{kept}', '50')).toContain(elements[50])
    for (const status of statuses(place, 'collector')) expect(status).toMatchObject({ state: 'idle', failures: 0 })
  })

  test('a change of users is in force at every node when it returns', async () => {
    const { routers, use } = await start()
    const heard = routers.map((): unknown => undefined)
    const [users] = routers.map((router, i) => new UserCatalog(router, true, (all) => (heard[i] = all)))
    for (const wanted of [[user], []]) {
      await use(() => users!.change(() => wanted))
      expect(heard).toEqual(routers.map(() => wanted))
    }
  })
})

const changes: [string, (router: Router) => Promise<unknown>][] = [
  ['an index', ({ indexes }) => indexes.create('by-n', { paths: ['n'] })],
  ['a user', (router) => new UserCatalog(router, true, () => {}).change(() => [user])],
]

test.each(changes)(
  '%s is uncertain while a living node does not confirm it, and certain once that is dead',
  async (_, change) => {
    const { world, use } = await cluster()
    world.nodes[2]!.process!.server!.member.history!.sharedCatalog.answer = () => undefined
    await expect(use(change)).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
    world.nodes[2]!.crash()
    await use(change)
  },
)

test('a node without a majority does not claim that an index or the history is missing', async () => {
  const { world, use } = await cluster()
  for (const node of world.nodes.slice(1)) node.crash()
  await expect(use(({ indexes }) => indexes.query('by-n'))).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  await expect(use(({ history }) => history.read({}))).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})
