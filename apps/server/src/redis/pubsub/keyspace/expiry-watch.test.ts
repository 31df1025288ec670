import { MemoryStore } from '@caskade/engine'
import { expect, onTestFinished, test, vi } from 'vitest'
import { RespServer } from '../../../resp/resp-server.js'
import { redisClient } from '../../../testing/redis-client.js'
import { ExpirySchedule } from './expiry-schedule.js'

/** Starts a server with a frozen clock, and a subscriber to its keyspace events. */
async function start(expiriesBytesMax = 1 << 20) {
  const time = { now: 1e12 }
  const clock = () => time.now
  const store = new MemoryStore({ clock })
  store.putSync(Buffer.from('old'), Buffer.from('v'), { expiresAt: time.now + 500 })
  const server = new RespServer({ store, clock, keyspaceEvents: 'Ex', limits: { expiriesBytesMax } })
  onTestFinished(() => server.close(0))
  const resp = await server.listen(0, '127.0.0.1')
  const listener = await redisClient({ resp })
  await listener.last('PSUBSCRIBE *')
  const events = async (count: number) => (await listener.read(count)).map((message) => message.split('@')[1])
  return { time, store, events, ...(await redisClient({ resp })) }
}

test('only keys that really expire are told, also those from before the start', async () => {
  const { time, all, events } = await start()
  await all(...['deleted', 'kept', 'renewed', 'renamed'].map((key) => `SET ${key} v PX 1000`))
  await all('DEL deleted', 'PERSIST kept', 'PEXPIRE renewed 9000', 'RENAME renamed other')
  await all('SELECT 3', 'SET flushed v PX 1000', 'FLUSHDB', 'SET last v PX 2000')
  time.now += 2000
  expect(await events(3)).toEqual(['0__:expired old', '0__:expired other', '3__:expired last'])
})

test('a key that is written just after it has expired is told first as expired', async () => {
  const { time, all, events } = await start()
  await all('SET a v PX 10', 'CONFIG SET notify-keyspace-events Ex$m')
  time.now += 10
  await all('INCR a', 'MGET a b')
  expect(await events(3)).toEqual(['0__:expired a', '0__:incrby a', '0__:keymiss b'])
})

test('keys that had no room in memory are found by a later scan', async () => {
  const { time, store, all, events } = await start(500)
  await all('SET a v PX 1000', 'SET late v PX 100000')
  time.now += 1000
  expect(await events(2)).toEqual(['0__:expired old', '0__:expired a'])
  const scan = vi.spyOn(store, 'scan')
  time.now += 60_000
  const fromFirstKey = () => scan.mock.calls.filter(([range]) => (range?.gte ?? range?.prefix) === undefined)
  await expect.poll(() => fromFirstKey().length, { timeout: 60_000 }).toBe(1)
  time.now += 60_000
  expect(await events(1)).toEqual(['0__:expired late'])
})

test('a full schedule keeps the keys that expire first', () => {
  const schedule = new ExpirySchedule(20_000)
  for (let i = 0; i < 1000; i++) schedule.set(String(((i * 7) % 1000) + 1), 100 * (((i * 7) % 1000) + 1))
  const kept = schedule.due(1e9).map(Number)
  expect(kept.length).toBeGreaterThan(80)
  expect(kept.length).toBeLessThan(100)
  expect(kept).toEqual(Array.from({ length: schedule.completeUntil / 100 }, (_, i) => i + 1))
})
