import { MemoryStore, type Store } from '@caskade/engine'
import { encodeCommand } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { RespServer } from '../../resp/resp-server.js'
import { deliverBatch } from '../../routing/member/published-message-format.js'
import { redisClient } from '../../testing/redis-client.js'
import type { RespLimits } from '../resp-limits.js'
import { MessageRelay } from './message-relay.js'

const pollOptions = { timeout: 60_000 }

async function start(limits: Partial<RespLimits> = {}) {
  const store: Store = new MemoryStore()
  const server = new RespServer({ store, limits })
  onTestFinished(() => server.close(0))
  const resp = await server.listen(0, '127.0.0.1')
  const connect = () => redisClient({ resp })
  return { store, server, connect, publisher: await connect(), subscriber: await connect() }
}

test('a subscriber that reads nothing is closed, and another one gets every message', async () => {
  const { server, connect, publisher, subscriber } = await start({ subscriberBytesMax: 1 << 20 })
  const stuck = await connect()
  for (const client of [stuck, subscriber]) await client.last('SUBSCRIBE c')
  stuck.raw.socket.pause()
  const payload = 'x'.repeat(100_000)
  for (let reply = ''; reply !== ':1';) {
    reply = await publisher.last(`PUBLISH c ${payload}`)
    expect(await subscriber.read(1)).toEqual([`*3 message c ${payload}`])
    expect(server.clientBytes).toBeLessThan(3 << 20)
  }
  subscriber.raw.close()
  await expect.poll(() => server.clientBytes, pollOptions).toBe(0)
  expect(await publisher.last('PUBSUB CHANNELS')).toBe('*0')
})

test('a subscriber that reads late gets all messages in their order', async () => {
  const { server, publisher, subscriber } = await start()
  await subscriber.last('SUBSCRIBE c')
  subscriber.raw.socket.pause()
  let count = 0
  while (server.clientBytes < 1 << 20) await publisher.last(`PUBLISH c ${count++}:${'x'.repeat(50_000)}`)
  subscriber.raw.socket.resume()
  for (let i = 0; i < count; i++) expect((await subscriber.read(1))[0]!.split(':')[0]).toBe(`*3 message c ${i}`)
})

test('a message does not overtake a confirmation that waits for the disk', async () => {
  const { store, publisher, subscriber } = await start()
  let synced = () => {}
  vi.spyOn(store, 'durable').mockReturnValueOnce(
    new Promise((resolve) => {
      synced = resolve
    }),
  )
  const replies = subscriber.all('SET a 1', 'SUBSCRIBE c')
  await expect.poll(() => publisher.last('PUBLISH c m'), pollOptions).toBe(':1')
  synced()
  expect([...(await replies), ...(await subscriber.read(1))]).toEqual(['+OK', '*3 subscribe c :1', '*3 message c m'])
})

test('a message comes before the end of its subscription, and never inside a reply', async () => {
  const { subscriber } = await start()
  await subscriber.all('HELLO 3', 'SUBSCRIBE c', 'MULTI', 'PUBLISH c m', 'SET a 1')
  subscriber.raw.send(Buffer.concat([['EXEC'], ['UNSUBSCRIBE']].map(encodeCommand)))
  expect(await subscriber.read(3)).toEqual(['*2 :1 +OK', '>3 message c m', '>3 unsubscribe c :0'])
})

test('a refused subscription has changed nothing', async () => {
  const { subscriber, publisher } = await start({ subscriptionsBytesMax: 5000 })
  expect(await subscriber.last(`SUBSCRIBE a ${'x'.repeat(5000)}`)).toMatch(/^-ERR the subscriptions of a connection/)
  expect(await subscriber.last(`PSUBSCRIBE a *${'x'.repeat(1025)}`)).toMatch(/^-ERR a pattern must have at most/)
  expect(await publisher.last('PUBLISH a m')).toBe(':0')
})

test('CLIENT LIST and CLIENT KILL know subscribers, which are never closed as idle', async () => {
  const { subscriber, publisher, connect } = await start()
  await subscriber.all('SUBSCRIBE a', 'PSUBSCRIBE b')
  expect(await publisher.last('CLIENT LIST TYPE pubsub')).toMatch(/^id=.* flags=P db=0 sub=1 psub=1 ssub=0 .*$/)
  await publisher.last('CONFIG SET timeout 1')
  await publisher.raw.untilClosed()
  await expect.poll(async () => (await connect()).last('CLIENT KILL TYPE pubsub'), pollOptions).toBe(':1')
})

test('messages for another node are sent together, as the page of the format describes it', async () => {
  const batches: string[] = []
  const relay = new MessageRelay(async (batch) => {
    batches.push(Buffer.from(batch).toString('hex'))
    return deliverBatch(batch, ({ isSharded }) => (isSharded ? 300 : 0))
  })
  const send = (isSharded: boolean) =>
    new Promise((resolve) => relay.send({ isSharded, channel: Buffer.from('a'), payload: Buffer.from('bc') }, resolve))
  expect(await Promise.all([send(false), send(true)])).toEqual([0, 300])
  expect(batches).toEqual(['01' + '000100000061020000006263' + '010100000061020000006263'])
})

test('messages for a node that does not answer take bounded memory, and are not sent twice', async () => {
  const request = vi.fn(async () => undefined)
  const relay = new MessageRelay(request)
  const message = { isSharded: false, channel: Buffer.from('a'), payload: Buffer.alloc(1 << 20) }
  const confirm = vi.fn()
  for (let i = 0; i < 70; i++) relay.send(message, confirm)
  expect([relay.isFull, confirm.mock.calls.length]).toEqual([true, 6])
  await expect.poll(() => confirm.mock.calls, pollOptions).toEqual(Array(70).fill([undefined]))
  expect([relay.isFull, request.mock.calls.length]).toEqual([false, 64])
})

test.each([
  ['one long pattern', [`*${'a'.repeat(1000)}b*`]],
  ['many short patterns', Array.from({ length: 200 }, (_, i) => `*a${i}*`)],
])('a subscriber is closed if comparing a channel with %s takes too long', async (_, patterns) => {
  const { connect, publisher, subscriber } = await start()
  const hostile = await connect()
  for (const pattern of patterns) await hostile.last(`PSUBSCRIBE ${pattern}`)
  await subscriber.last('PSUBSCRIBE *aa')
  expect(await publisher.last('PUBLISH aaa x')).toBe(':1')
  expect(await publisher.last('PUBSUB NUMPAT')).toBe(`:${patterns.length + 1}`)
  expect(await publisher.last(`PUBLISH ${'a'.repeat(60_000)} x`)).toBe(':1')
  expect(await publisher.last('PUBSUB NUMPAT')).toBe(':1')
})
