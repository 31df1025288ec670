import { RequestError } from '@caskade/server/simulated'
import { describe, expect, test, vi } from 'vitest'
import { promptMs, start } from '../clusters/blocking-cluster.js'

/** Each waits on the keys for a number of seconds. */
const pops: [name: string, wait: (keys: string, seconds: number) => string, push: string][] = [
  ['BLPOP', (keys, seconds) => `BLPOP ${keys} ${seconds}`, 'RPUSH KEY job'],
  ['BRPOP', (keys, seconds) => `BRPOP ${keys} ${seconds}`, 'LPUSH KEY job'],
  ['BLMPOP', (keys, seconds) => `BLMPOP ${seconds} 4 ${keys} LEFT`, 'RPUSH KEY job'],
  ['BZPOPMIN', (keys, seconds) => `BZPOPMIN ${keys} ${seconds}`, 'ZADD KEY 1 job'],
  ['BZPOPMAX', (keys, seconds) => `BZPOPMAX ${keys} ${seconds}`, 'ZADD KEY 1 job'],
  ['BZMPOP', (keys, seconds) => `BZMPOP ${seconds} 4 ${keys} MIN`, 'ZADD KEY 1 job'],
]

describe('the cost of a blocking pop', () => {
  test('an empty wait writes nothing, and runs a transaction only for a first key that is new to the node', async () => {
    const { run, newKeys, costs } = await start()
    const keys = newKeys().join(' ')
    expect(await run(`BRPOP ${keys} 3.5`, 0, 4000)).toBe('*-1')
    expect(costs()).toMatchObject({ transactions: 1, entries: 0 })
    expect(await run(`BRPOP ${keys} 0.5`, 0, 1000)).toBe('*-1')
    expect(costs()).toEqual({ transactions: 0, reads: 4, entries: 0 })
    for (const move of ['BLMOVE FROM TO LEFT LEFT 2', 'BRPOPLPUSH FROM TO 2']) {
      const [from, to] = newKeys()
      expect(await run(move.replace('FROM', from).replace('TO', to), 0, 3000)).toBe('*-1')
      expect(costs(), move).toMatchObject({ transactions: 0, entries: 0 })
    }
  })

  test('a push to a waiter on four keys costs one pop transaction, and reads of the earlier keys', async () => {
    const { send, run, replyTo, advance, newKeys, costs } = await start()
    for (const [name, wait, push] of pops) {
      const keys = newKeys()
      for (const [position, key] of keys.entries()) {
        const waiting = send(wait(keys.join(' '), 0))
        await advance(promptMs)
        costs()
        await run(push.replace('KEY', key), 1)
        expect(await replyTo(waiting), name).toContain(`${key} job`)
        expect(costs(), name).toEqual({ transactions: 1, reads: position, entries: 2 })
      }
    }
  })

  test('a busy queue costs one transaction for each element, and its subscription ends', async () => {
    const { run, advance, newKeys, costs, routers } = await start()
    const keys = newKeys()
    const jobs = Array.from({ length: 100 }, (_, i) => i)
    const pop = async (key: string, job: number) => expect(await run(`BLPOP ${keys.join(' ')} 0`)).toBe(`${key} ${job}`)
    await run(`RPUSH ${keys[1]} ${jobs.join(' ')}`, 1)
    await pop(keys[1], 0)
    const requestHandlers = routers[0]!.localMember!.peers.handlers
    const notified = vi.spyOn(routers[0]!.localMember!.node.runtime, 'soon')
    const heard = vi.fn(requestHandlers.get('written')!)
    requestHandlers.set('written', heard)
    for (const job of jobs.slice(1)) {
      await advance(100)
      costs()
      for (const spy of [heard, notified]) spy.mockClear()
      await pop(keys[1], job)
      expect(costs()).toEqual({ transactions: 1, reads: 1, entries: 1 })
      if (job > 70) expect([heard.mock.calls, notified.mock.calls]).toEqual([[], []])
    }
    await run(`RPUSH ${keys[0]} 0 1 2`, 1)
    await advance(promptMs)
    for (const job of [0, 1, 2]) {
      costs()
      await pop(keys[0], job)
      expect(costs()).toEqual({ transactions: 1, reads: 0, entries: 1 })
    }
  })
})

describe('races', () => {
  test.each([3, 5])('a write at any moment of the first attempt wakes the waiter (%i nodes)', async (nodes) => {
    const { send, replyTo, advance, newKeys, run } = await start(nodes)
    for (let step = 0; step < 60; step++) {
      const keys = newKeys()
      const key = keys[step % 4]!
      const isStream = step % 5 === 4
      const wait = isStream ? `XREAD BLOCK 0 STREAMS ${keys.join(' ')} 0 0 0 0` : `BRPOP ${keys.join(' ')} 0`
      // Every third time, the node has a subscription already.
      if (step % 3 === 0) await run(`BRPOP ${keys.join(' ')} 0.03`)
      const waiting = send(wait)
      await advance(step / 5)
      send(isStream ? `XADD ${key} 1-1 job 1` : `LPUSH ${key} job`, step % nodes)
      expect(await replyTo(waiting), `step ${step}`).toBe(isStream ? `${key} 1-1 job 1` : `${key} job`)
    }
  })

  test('a write between an empty first run and the subscription wakes the waiter', async () => {
    const { send, run, replyTo, advance, newKeys, routers } = await start()
    const partitions = routers[0]!.clusterParts!.partitions
    const { transact } = Object.getPrototypeOf(partitions) as typeof partitions
    for (const [wait, write, wanted] of [
      ['BLPOP KEY 0', 'RPUSH KEY job', 'job'],
      ['XREAD BLOCK 0 STREAMS KEY 0', 'XADD KEY 1-1 job 1', '1-1 job 1'],
    ] as const) {
      const [key] = newKeys()
      vi.mocked(partitions.transact).mockImplementationOnce(async (transaction) => {
        const answer = await transact.call(partitions, transaction)
        const reply = Uint8Array.from(answer.reply)
        await routers[0]!.runtime.sleep(promptMs)
        return { ...answer, reply }
      })
      const waiting = send(wait.replace('KEY', key))
      await advance(promptMs / 4)
      await run(write.replace('KEY', key), 1)
      expect(await replyTo(waiting, 2 * promptMs), wait).toBe(`${key} ${wanted}`)
    }
  })

  test('after a wake-up, an earlier key comes first even if its notification is lost', async () => {
    const { send, run, replyTo, advance, newKeys, routers, leadingNode } = await start()
    const keys = [...newKeys(), ...newKeys()].filter((key) => leadingNode(key) !== 0)
    const waiting = send(`BLPOP ${keys.join(' ')} 0`)
    await advance(promptMs)
    const requestHandlers = routers[0]!.localMember!.peers.handlers
    const heard = requestHandlers.get('written')!
    requestHandlers.set('written', () => true)
    await run(`RPUSH ${keys[0]} early`, 1)
    expect(await replyTo(waiting)).toBeUndefined()
    requestHandlers.set('written', heard)
    await run(`RPUSH ${keys.at(-1)} late`, 1)
    expect(await replyTo(waiting)).toBe(`${keys[0]} early`)
  })

  test('a transaction that fills two keys serves the earlier one', async () => {
    const { send, replyTo, advance, newKeys, world } = await start()
    for (let round = 0; round < 12; round++) {
      const keys = newKeys()
      const [early, late] = [keys[round % 3]!, keys[3]]
      const waiting = send(`BLPOP ${keys.join(' ')} 0`)
      await advance(promptMs)
      const server = world.nodes[round % 3]!.process!.server!
      server.use(() => server.exec([late, early].map((key) => ['RPUSH', key, 'job'])))
      expect(await replyTo(waiting)).toBe(`${early} job`)
    }
  })

  test('one push of several elements serves the waiters of a node in their order', async () => {
    const { send, run, replyTo, advance, newKeys } = await start()
    const keys = newKeys()
    const jobs = [0, 1, 2, 3, 4, 5]
    const waiting = jobs.map(() => send(`BLPOP ${keys.join(' ')} 0`))
    await advance(promptMs)
    await run(`RPUSH ${keys[2]} ${jobs.join(' ')}`, 1)
    for (const job of jobs) expect(await replyTo(waiting[job]!)).toBe(`${keys[2]} ${job}`)
  })

  test('a waiter that loses an element to another node gets the next one', async () => {
    const { send, run, advance, newKeys } = await start()
    const keys = newKeys()
    const waiting = [0, 1, 2].map((node) => send(`BLPOP ${keys.join(' ')} 0`, node))
    for (const count of [1, 2, 3]) {
      await advance(promptMs)
      await run(`RPUSH ${keys[1]} ${count}`)
      await advance(promptMs)
      expect(waiting.filter(({ reply }) => reply !== undefined)).toHaveLength(count)
    }
    expect(waiting.map(({ reply }) => reply).sort()).toEqual([1, 2, 3].map((job) => `${keys[1]} ${job}`))
  })

  test('a deposed leader does not report a key as empty after a push at its successor', async () => {
    const { send, run, replyTo, advance, newKeys, world, leadingNode } = await start()
    const keys = [...newKeys(), ...newKeys()]
    const key = keys.slice(1).find((each) => leadingNode(each) === 2)!
    const wait = `BLPOP ${keys[0]} ${key} 0.001`
    expect(await run(wait, 2)).toBe('*-1')
    world.nodes[2]!.pause()
    await advance(6000)
    expect(await run(`RPUSH ${key} job`, 0, 3000)).toBe(':1')
    const waiting = send(wait, 2)
    world.nodes[2]!.resume()
    expect(await replyTo(waiting, 5000)).toBe(`${key} job`)
  })

  test('many unavailable partitions extend a timeout by one pause', async () => {
    const { run, newKeys, routers } = await start()
    const keys = [...newKeys(), ...newKeys(), ...newKeys()].join(' ')
    expect(await run(`BLPOP ${keys} 0.01`)).toBe('*-1')
    vi.mocked(routers[0]!.clusterParts!.partitions.execute).mockRejectedValue(
      new RequestError('CASKADE_UNAVAILABLE', 'no leader'),
    )
    expect(await run(`BLPOP ${keys} 0.01`)).toBe('*-1')
  })

  test('a waiter subscribes again if its read has outlasted the subscription', async () => {
    const { send, run, replyTo, advance, newKeys, routers } = await start()
    const partitions = routers[0]!.clusterParts!.partitions
    const { execute } = Object.getPrototypeOf(partitions) as typeof partitions
    const [key] = newKeys()
    expect(await run(`BLPOP ${key} 0.01`)).toBe('*-1')
    vi.mocked(partitions.execute).mockImplementationOnce(async (...parameters) => {
      await routers[0]!.runtime.sleep(7000)
      return execute.apply(partitions, parameters)
    })
    const waiting = send(`BLPOP ${key} 0`)
    await advance(7000 + 2 * promptMs)
    await run(`RPUSH ${key} job`, 1)
    expect(await replyTo(waiting)).toBe(`${key} job`)
  })

  test('a later key whose leader does not answer delays no pop from an earlier key', async () => {
    const { run, newKeys, world, leadingNode } = await start()
    const keys = [...newKeys(), ...newKeys(), ...newKeys()]
    const [empty, full] = keys.filter((key) => leadingNode(key) !== 2)
    await run(`RPUSH ${full} job`)
    world.nodes[2]!.pause()
    expect(await run(`BLPOP ${empty} ${full} ${keys.find((key) => leadingNode(key) === 2)} 0`, 0, 300)).toBe(
      `${full} job`,
    )
  })
})

test('keys that the node has found empty still give errors, and elements without a wait', async () => {
  const { run, advance, newKeys } = await start()
  const [a, b, c, d] = newKeys()
  expect(await run(`BLPOP ${a} ${b} ${c} ${d} 0.01`)).toBe('*-1')
  for (const wrong of [`BLMPOP 0 1 ${a} UP`, `BZMPOP 0 1 ${a} MIN COUNT`, `BLMOVE ${a} ${b} LEFT UP 0`])
    expect(await run(wrong), wrong).toBe('-ERR syntax error')
  await run(`SET ${b} text PX 200`, 1)
  await run(`RPUSH ${c} expires`, 1)
  await run(`PEXPIRE ${c} 200`, 1)
  await run(`RPUSH ${d} job`, 1)
  expect(await run(`BLPOP ${a} ${b} ${c} ${d} 0`)).toMatch(/^-WRONGTYPE/)
  await advance(300)
  expect(await run(`BLPOP ${a} ${b} ${c} ${d} 0.001`)).toBe(`${d} job`)
})
