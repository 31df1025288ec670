import { afterEach, describe, expect, test, vi } from 'vitest'
import { ByteBudget } from './http/port/byte-budget.js'
import { LargeReplies } from './redis/large-replies.js'
import { ValueBudget } from './routing/request/value-budget.js'
import { fastPollOptions } from './testing/port-waits.js'
import { redisClient } from './testing/redis-client.js'
import { deploymentsOfBothKinds } from './testing/test-node.js'

const long = 'v'.repeat(600_000)
const refusal = '-TRYAGAIN the node has too many large values in transit: try again in a moment'
afterEach(() => void vi.restoreAllMocks())

/** Makes the oldest lease of the next budget that is used take all of it. */
function fillNextBudget() {
  const { lease } = ValueBudget.prototype
  const state = { leases: 0, release: () => {} }
  vi.spyOn(ValueBudget.prototype, 'lease').mockImplementation(function (this: ValueBudget) {
    if (state.leases++ === 0) {
      const blocker = lease.call(this)
      void blocker.reserve(2 ** 40, 0)
      state.release = () => blocker[Symbol.dispose]()
    }
    return lease.call(this)
  })
  return state
}

describe.each(deploymentsOfBothKinds)('$where', ({ where, testNode }) => {
  async function start() {
    const { node, url } = await testNode({ requestTimeoutMs: 60_000 })
    const api = (method: string, path: string, body?: string) =>
      fetch(`${url}/api/v1/${path}`, { method, ...(body && { headers: { 'content-type': 'application/json' }, body }) })
    return { node, api, redis: await redisClient(node) }
  }

  test('large requests on both ports wait for their turn, and small ones pass', async () => {
    const { node, api, redis } = await start()
    const budget = fillNextBudget()
    const other = await redisClient(node)
    const writes = [other.all(`SET a ${long}`, 'STRLEN a'), api('PUT', 'kv/b', `{"value":"${long}"}`)] as const
    await expect.poll(() => budget.leases, fastPollOptions).toBe(2)
    expect(await redis.all('SET small 1', 'EXISTS a', 'EXISTS b')).toEqual(['+OK', ':0', ':0'])
    budget.release()
    expect([await writes[0], (await writes[1]).status]).toEqual([['+OK', ':600000'], 200])
  })

  test('commands wait while the replies are crowded', async () => {
    const { redis } = await start()
    const crowded = vi.spyOn(LargeReplies.prototype, 'areCrowded', 'get').mockReturnValue(true)
    let replies: string[] = []
    const answered = redis.all('SET a 1', 'GET a').then((all) => (replies = all))
    await expect.poll(() => crowded.mock.calls.length, fastPollOptions).toBeGreaterThan(3)
    expect(replies).toEqual([])
    crowded.mockRestore()
    expect(await answered).toEqual(['+OK', '1'])
  })

  test('without room, only the large replies to reads are refused', async () => {
    const { api, redis } = await start()
    await redis.all(`SET a ${long}`, `SET b ${long}`, 'SET small 1')
    vi.spyOn(LargeReplies.prototype, 'hasRoomFor').mockReturnValue(false)
    vi.spyOn(ByteBudget.prototype, 'hasRoomFor').mockReturnValue(false)
    const responses = await Promise.all([
      api('GET', 'kv/a'),
      api('POST', 'kv/batch', '{"keys":["a"]}'),
      api('GET', 'kv?prefix=a&values=true'),
      api('GET', 'kv/small'),
    ])
    const outcomes = responses.map(async (each) => [each.status, /"CASKADE_\w+"/.exec(await each.text())?.[0]])
    expect(await Promise.all(outcomes)).toEqual([...Array(3).fill([503, '"CASKADE_OVERLOADED"']), [200, undefined]])
    // A standalone node makes the command wait instead.
    const [one, two] = where.includes('alone') ? ['long', '*2 long long'] : [refusal, refusal]
    const replies = await redis.all('GET a', 'GET small', 'MGET a b', 'GETDEL a', 'EXISTS a')
    expect(replies.map((each) => each.replaceAll(long, 'long'))).toEqual([one, '1', two, 'long', ':0'])
  })

  if (where.includes('leads nothing'))
    test('a batch read of large strong values waits for the read budget, and then reads anew', async () => {
      const { api, redis } = await start()
      await redis.all(`SET a ${long.repeat(8)}`, `SET b ${long.repeat(8)}`, 'SET small 1')
      const budget = fillNextBudget()
      const response = api('POST', 'kv/batch?atomic=false', '{"keys":["small","a","b"]}')
      await expect.poll(() => budget.leases, fastPollOptions).toBe(1)
      await redis.last('SET small 22')
      budget.release()
      const { items } = (await (await response).json()) as { items: { value: string }[] }
      expect(items.map(({ value }) => value.length)).toEqual([2, 4_800_000, 4_800_000])
    })
})
