import { decodeHistoryPage } from '@caskade/engine'
import { createTestCluster } from '@caskade/server/testing'
import { Redis } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'

async function start() {
  const node = await createTestCluster({ config: { clusterSecret: { secrets: ['only this test knows it'] } } })
  onTestFinished(() => node.close())
  const [redis, writer] = [new Redis(node.port), new Redis(node.port)]
  onTestFinished(() => void [redis, writer].map((client) => client.disconnect()))
  await writer.call('CASKADE.HISTORY', 'ON')
  const { newest } = JSON.parse(String(await writer.call('CASKADE.HISTORY', 'STATUS')))
  const read = (...args: (string | number)[]) => redis.callBuffer('CASKADE.HISTORY', 'READ', ...args)
  const defer = (prefix: string, ...mode: string[]) => read(newest, prefix, 0, '', 60_000, ...mode, 'DEFER')
  /** Polls until there are replies. */
  async function poll() {
    for (;;) {
      const replies = (await read('DEFERRED')) as [number, unknown][]
      if (replies.length > 0) return replies
    }
  }
  return { redis, writer, read, defer, poll }
}

const keysOf = (page: unknown) => decodeHistoryPage(page as Buffer).changes.map(({ key }) => String(Buffer.from(key)))

test('each deferred read is reported once, when it ends, with the reply that it would have had', async () => {
  const { writer, read, defer, poll } = await start()
  expect([await defer('a'), await defer('b', 'AUTO'), await defer('c', 'MULTIMASTER')]).toEqual([1, 2, 3])
  expect(await read('DEFERRED')).toEqual([])
  await writer.set('b1', 'text')
  const [[id, [page, hasMultiMaster]]] = (await poll()) as [[number, unknown[]]]
  expect([id, keysOf(page), hasMultiMaster]).toEqual([2, ['b1'], 0])
  for (const [id, key] of [[3, 'c1'] as const, [1, 'a1'] as const]) {
    await writer.set(key, 'text')
    expect((await poll()).map(([id, page]) => [id, keysOf(page)])).toEqual([[id, [key]]])
  }
  expect(await read('yesterday', 'a', 0, '', 0, 'DEFER')).toBe(4)
  expect(await poll()).toEqual([[4, expect.objectContaining({ message: expect.stringContaining('yesterday') })]])
  for (const wrong of [['DEFER'], ['', 'a', 0, '', 0, 'DEFER', 'AUTO'], ['', 'a', 0, '', 0, 'OTHER', 'DEFER']])
    await expect(read(...wrong)).rejects.toThrow('syntax error')
})

test('the replies count as memory of the connection, and a poll takes about 4 MiB of them', async () => {
  const { writer, defer, poll } = await start()
  await writer.set('a', Buffer.alloc(1 << 20))
  for (let i = 0; i < 6; i++) await defer('a')
  const heldMiB = async () =>
    Math.max(
      ...String(await writer.client('LIST'))
        .match(/(?<=tot-mem=)\d+/g)!
        .map(Number),
    ) >> 20
  await expect.poll(heldMiB, { timeout: 30_000 }).toBe(6)
  expect([(await poll()).length, (await poll()).length]).toEqual([4, 2])
  await expect.poll(heldMiB, { timeout: 30_000 }).toBe(0)
})

test('a deferred read gets nothing that its user may no longer see', async () => {
  const { redis, writer, defer, poll } = await start()
  await writer.call('ACL', 'SETUSER', 'ada', 'on', 'nopass', '~*', '+@all')
  await redis.auth('ada', 'any')
  for (const prefix of 'ab') await defer(prefix)
  await writer.call('ACL', 'SETUSER', 'ada', 'resetkeys', '~a*')
  await writer.set('b', 'secret')
  expect(await poll()).toEqual([[2, expect.objectContaining({ message: expect.stringMatching(/^NOPERM/) })]])
  await writer.set('a', 'text')
  expect((await poll()).map(([id, page]) => [id, keysOf(page)])).toEqual([[1, ['a']]])
})
