import { expect, test } from 'vitest'
import { redisClient } from '../../../testing/redis-client.js'
import { testNode } from '../../../testing/test-node.js'

async function start() {
  const { node } = await testNode()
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
  for (const form of ['1', '']) expect(await watch('b', form)).toMatch('must not be sent twice')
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

test('a watcher without an id is the only one, and gets the replies of release 0.5.0', async () => {
  const { writer, watch, poll, setLarge } = await start()
  await watch('a')
  expect(await watch('b', '1')).toMatch('must not be sent twice')
  await writer.all('SET a text', 'DEL a')
  expect(await poll()).toBe('*2 *3 +put a *4 :1 :0 :0 text *3 +delete a :2')
  await setLarge('a', 18)
  for (let i = 0; i < 4; i++) expect(await poll()).toMatch(/^\*4 \*3 \+put a/)
  expect(await poll()).toMatch(/^-ERR CASKADE_TOO_OLD .*16 MiB/)
})
