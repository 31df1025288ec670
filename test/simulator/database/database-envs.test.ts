import { hiddenPrefix, hiddenSpace, historyKeys, pageKeys } from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { type Router, UserCatalog } from '@caskade/server/simulated'
import { describe, expect, test } from 'vitest'
import { cluster, type Deployment, directory, stored } from '../clusters/deployments.js'

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const statuses = ({ routers }: Deployment, task: string) => routers.map(({ env }) => env.tasks.status(task))
const elements = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(100, '.'))
const user = { name: 'reader', id: '1', isOn: true, passwords: [], selectors: [] }

describe.each([
  ['a directory', directory],
  ['a cluster', cluster],
])('on %s', (_, start) => {
  test('an index gets older and newer records, and a dropped one leaves no entry', async () => {
    const deployment = await start()
    const { command, use, advance, routers } = deployment
    for (let n = 0; n < 60; n++) await command('SET', `{${n}}`, JSON.stringify({ n }))
    expect(await use(({ indexes }) => indexes.create('by-n', { paths: ['n'] }))).toBe(true)
    for (const { env } of routers) expect(env.catalog?.indexes).toMatchObject([{ name: 'by-n' }])
    await command('SET', '{7}', '{"n":100}')
    await command('DEL', '{59}')
    await advance(3000)
    const { entries } = await use(({ indexes }) => indexes.query('by-n', { gte: 57 }), 2)
    expect(entries.map(({ key }) => text(key))).toEqual(['{57}', '{58}', '{7}'])
    expect(statuses(deployment, 'index-builder').filter(({ succeededAt }) => succeededAt > 0)).toHaveLength(1)
    const ofIndexes = { prefix: hiddenPrefix(hiddenSpace.index) }
    expect(stored(deployment, ofIndexes)).toBe(59)
    expect(await use(({ indexes }) => indexes.drop('by-n'), 1)).toBe(true)
    await expect(use(({ indexes }) => indexes.query('by-n'), 2)).rejects.toMatchObject({
      code: 'CASKADE_UNKNOWN_INDEX',
    })
    await advance(3000)
    expect(stored(deployment, ofIndexes)).toBe(0)
  })

  test('the history has each change until it is too old, and nothing when it is off', async () => {
    const deployment = await start()
    const { command, use, advance, routers } = deployment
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
    expect([await read(later), stored(deployment, historyKeys)]).toEqual([['put {b}'], 1])
    await use(({ history }) => history.set(false), 1)
    await advance(3000)
    await expect(read(later)).rejects.toMatchObject({ code: 'CASKADE_HISTORY_OFF' })
    expect(stored(deployment, historyKeys)).toBe(0)
  })

  test('the collector finds the pages of replaced and expired collections by itself, but not during a restore', async () => {
    const deployment = await start()
    const { command, advance } = deployment
    await command('RPUSH', '{kept}', ...elements)
    await advance(500)
    const ofOne = stored(deployment, pageKeys)
    expect(ofOne).toBeGreaterThan(2)
    for (const key of ['{replaced}', '{expired}']) await command('RPUSH', key, ...elements)
    await command('SET', restoreKey, '{}')
    await command('SET', '{replaced}', 'text')
    await command('PEXPIRE', '{expired}', '1000')
    await advance(61_000)
    expect(stored(deployment, pageKeys)).toBe(3 * ofOne)
    await command('DEL', restoreKey)
    await advance(61_000)
    expect(stored(deployment, pageKeys)).toBe(ofOne)
    expect(await command('LINDEX', '{kept}', '50')).toContain(elements[50])
    for (const status of statuses(deployment, 'collector')) expect(status).toMatchObject({ state: 'idle', failures: 0 })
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
    world.nodes[2]!.process!.server!.member.history!.sharedCatalog.handleRequest = () => undefined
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
