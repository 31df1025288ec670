import { expect, test } from 'vitest'
import { redisClient } from '../../../testing/redis-client.js'
import { multiMasterNode, testNode } from '../../../testing/test-node.js'
import { withOwnSecret } from '../../../testing/user-clients.js'

async function start(config = {}) {
  const { node } = await testNode(config)
  const [watcher, writer] = [await redisClient(node), await redisClient(node)]
  const watch = (prefix: string, form = '') => watcher.last(`CASKADE.WATCH ${prefix} 0 ${form}`.trimEnd())
  /** The next reply, with `…` for each long value. */
  const poll = async () => (await watcher.last('CASKADE.CHANGES')).replace(/x{1000,}/g, '…')
  async function setLarge(key: string, count: number) {
    for (let i = 0; i < count; i++) await writer.last(`SET ${key} ${'x'.repeat(1 << 20)}`)
  }
  return { watcher, writer, watch, poll, setLarge }
}

const put = (key: string, version: number, value: string, ...ids: number[]) =>
  `*4 +put ${key} *4 :${version} :0 :0 ${value} *${ids.length} ${ids.map((id) => `:${id}`).join(' ')}`

test('the watchers of a connection get each later change of their prefix, in one item for all', async () => {
  const { writer, watch, poll } = await start()
  expect(await poll()).toBe('-ERR send CASKADE.WATCH first')
  for (const [i, prefix] of ['a', 'a:', 'c:'].entries()) expect(await watch(prefix, `${i + 1} AUTO`)).toBe('+OK')
  await writer.all('SET a:1 one', 'SET c:1 two', 'SET b three', 'DEL a:1')
  expect(await watch('a:', '4')).toBe('+OK')
  await writer.all('SET a:2 four', 'SELECT 1', 'SET a:3 hidden', 'SELECT 0')
  for (const id of [2, 3, 9]) expect(await watch('', `${id} OFF`)).toBe('+OK')
  await writer.all('SET c:2 five', 'SET a:4 six')
  expect(await poll()).toBe(
    `*4 ${put('a:1', 1, 'one', 1)} *4 +delete a:1 :4 *1 :1 ${put('a:2', 5, 'four', 1, 4)} ${put('a:4', 8, 'six', 1, 4)}`,
  )
  for (const id of [1, 4]) await watch('', `${id} OFF`)
  expect(await poll()).toBe('*0')
})

test('CASKADE.WATCH refuses a wrong id, option or epoch', async () => {
  const { watcher, watch } = await start()
  expect(await watch('a', '1 OFF')).toBe('+OK')
  await watch('a', '1')
  expect(await watch('b', '1')).toMatch('must not be sent twice')
  expect(await watch('b')).toMatch('wrong number of arguments')
  expect(await watch('b', '0')).toBe('-ERR the id of a watcher must be at least 1')
  expect(await watch('b', '2 ON')).toBe('-ERR syntax error')
  expect(await watcher.last('CASKADE.WATCH b 7 2')).toMatch(/^-TRYAGAIN/)
})

test('a node ends only the watcher that is not polled in time, and splits a large reply', async () => {
  const { watch, poll, setLarge } = await start()
  for (const [i, prefix] of ['a', 'b'].entries()) await watch(prefix, `${i + 1}`)
  await setLarge('b', 18)
  await setLarge('a', 15)
  const fourFrom = (version: number) => [0, 1, 2, 3].map((i) => put('a', version + i, '…', 1)).join(' ')
  expect(await poll()).toBe(`*5 ${fourFrom(19)} *3 +end :2 the reader is more than 16 MiB behind in its changes`)
  await setLarge('a', 5)
  expect(await poll()).toBe(`*4 ${fourFrom(23)}`)
})

test('a watcher that loses its permission, or fills the memory of its connection, ends alone', async () => {
  const { watcher, writer, watch, poll, setLarge } = await start(withOwnSecret)
  await writer.all('ACL SETUSER ada on nopass ~* +@all', 'CONFIG SET maxmemory-clients 8mb')
  await watcher.last('AUTH ada any')
  for (const [i, prefix] of ['a', 'b', 'c'].entries()) await watch(prefix, `${i + 1}`)
  await writer.all('ACL SETUSER ada resetkeys ~a* ~c*', 'SET a one', 'SET b secret')
  expect(await poll()).toMatch(`*2 ${put('a', 1, 'one', 1)} *3 +end :2 NOPERM`)
  await setLarge('c', 10)
  await writer.last('SET a two')
  expect(await poll()).toBe(
    `*2 ${put('a', 13, 'two', 1)} *3 +end :3 the changes of this connection exceed half of maxmemory-clients`,
  )
})

test('a deleted range reaches each watcher that it overlaps', async () => {
  const { writer, watch, poll } = await start()
  for (const [i, prefix] of ['a', 'b', 'c'].entries()) await watch(prefix, `${i + 1}`)
  await writer.last('CASKADE.CLEAR a1 b1')
  expect(await poll()).toBe('*1 *5 +deleteRange a1 :1 b1 *2 :1 :2')
})

test('a node refuses or ends the watchers that cannot have the keys of a multi-master bucket', async () => {
  const { node, url } = await multiMasterNode({ defaultBucket: 'strong' })
  const watcher = await redisClient(node)
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"kind":"multi-master"}' }
  const createBucket = async (prefix: string) =>
    expect((await fetch(`${url}/api/v1/buckets/${prefix}`, request)).status).toBe(200)
  // The first bucket makes the node a cluster, whose first leaders would end the watchers.
  await createBucket('first:')
  expect(await watcher.last('DBSIZE')).toBe(':0')
  const watch = async (prefix: string, form: string) =>
    watcher.last(`CASKADE.WATCH ${prefix} ${JSON.parse(await watcher.last('CASKADE.HELLO 0')).epoch} ${form}`)
  for (const [prefix, form] of [
    ['a', '1 AUTO'],
    ['a:b', '2'],
    ['b', '3 AUTO'],
  ] as const)
    await expect.poll(() => watch(prefix, form), { timeout: 30_000 }).toBe('+OK')
  await createBucket('a:')
  await expect
    .poll(() => watcher.last('CASKADE.CHANGES'), { timeout: 30_000 })
    .toBe(`*2${[1, 2].map((id) => ` *3 +end :${id} the prefix now has keys in a multi-master bucket`).join('')}`)
  expect(await watch('a', '4 AUTO')).toMatch(
    /^-WRONGBUCKET .*"a:": .* pass multiMaster: false for only the strong keys/,
  )
  expect(await watch('a', '5')).toBe('+OK')
  expect(await watch('a:b', '4')).toMatch(/^-WRONGBUCKET .*"a:": turn the history on and pass since, or /)
})
