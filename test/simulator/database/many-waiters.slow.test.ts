import { RequestError } from '@caskade/server/simulated'
import { expect, test, vi } from 'vitest'
import { promptMs, start } from '../clusters/blocking-cluster.js'

const consumers = (count: number, keys: readonly string[], group = 'g') =>
  Array.from(
    { length: count },
    (_, i) => `XREADGROUP GROUP ${group} c${i} COUNT 1 BLOCK 0 STREAMS ${keys.join(' ')}${' >'.repeat(keys.length)}`,
  )
const served = (calls: readonly { reply?: string | undefined }[]) => calls.flatMap(({ reply }) => reply ?? [])

/** Two empty streams of different partitions with the groups g and h, led by other nodes than the first. */
async function startStreams() {
  const test = await start()
  const keys = [...test.newKeys(), ...test.newKeys()].filter((key) => test.leadingNode(key) !== 0)
  const a = keys.find((key) => test.leadingNode(key) === 1)!
  const b = keys.find((key) => test.leadingNode(key) === 2)!
  for (const key of [a, b]) for (const group of 'gh') await test.run(`XGROUP CREATE ${key} ${group} $ MKSTREAM`)
  /** Blocks clients on the first node, and lets them come to rest. */
  async function block(lines: readonly string[]) {
    const calls: ReturnType<typeof test.send>[] = []
    for (const line of lines) {
      calls.push(test.send(line))
      await test.advance(20)
    }
    await test.advance(2500)
    test.costs()
    return calls
  }
  return { ...test, a, b, block }
}

test('an entry costs a few attempts per group, and one per reader', async () => {
  const { a, b, block, run, advance, costs } = await startStreams()
  const g = await block(consumers(40, [a]))
  const h = await block(consumers(40, [a, b], 'h'))
  const ahead = await block(Array(40).fill(`XREAD BLOCK 0 STREAMS ${a} 99`))
  const readers = await block(Array(10).fill(`XREAD BLOCK 0 STREAMS ${a} $`))
  await run(`XADD ${a} 1-1 job 1`, 1)
  await advance(3 * promptMs)
  expect(costs().transactions).toBeLessThanOrEqual(readers.length + 15)
  expect([g, h, ahead, readers].map((calls) => served(calls).length)).toEqual([1, 1, 0, 10])
  expect(g[0]!.reply).toBe(`${a} 1-1 job 1`)
})

test('while nothing happens, their cost does not depend on their number, and consumers stay seen', async () => {
  const { a, block, run, advance, costs, routers } = await startStreams()
  const lists = Array.from({ length: 40 }, (_, i) => `BLPOP {${i}}list 0`)
  await block([...consumers(40, [a]), ...Array(40).fill(`XREAD BLOCK 0 STREAMS ${a} $`), ...lists])
  await run(`XGROUP DELCONSUMER ${a} g c7`, 1)
  await advance(20_000)
  const { transactions, reads } = costs()
  expect(transactions).toBeLessThanOrEqual(30)
  expect(reads).toBeLessThanOrEqual(20 * routers[0]!.clusterParts!.partitions.count)
  const info = (await run(`XINFO CONSUMERS ${a} g`, 1))!
  const idleMs = [...info.matchAll(/idle :(\d+)/g)].map(([, ms]) => Number(ms))
  expect(idleMs).toHaveLength(39)
  expect(Math.max(...idleMs)).toBeLessThanOrEqual(6000)
})

test('a backlog reaches one consumer per entry in few round trips', async () => {
  const { a, block, run, advance, costs } = await startStreams()
  await run(`XGROUP SETID ${a} g 99`)
  for (let i = 1; i <= 60; i++) await run(`XADD ${a} ${i}-1 job 1`)
  const calls = await block(consumers(200, [a]))
  await run(`XGROUP SETID ${a} g 0`, 1)
  await advance(2 * promptMs)
  expect(new Set(served(calls)).size).toBe(60)
  expect(served(calls)).toHaveLength(60)
  expect(costs().transactions).toBeLessThanOrEqual(150)
})

test.each([
  ['XGROUP DESTROY KEY g', /^-NOGROUP/, promptMs],
  ['DEL KEY', /^-NOGROUP/, 1000],
  ['PEXPIRE KEY 1500', /^-NOGROUP/, 2500],
  ['SET KEY text', /^-WRONGTYPE/, 1000],
])('%s ends the wait of all consumers', async (write, error, withinMs) => {
  const { a, block, run, advance } = await startStreams()
  const calls = await block(consumers(20, [a]))
  await run(write.replace('KEY', a), 1)
  await advance(withinMs + promptMs)
  for (const { reply } of calls) expect(reply).toMatch(error)
})

test('a consumer that is served from one stream passes on its turn on the other', async () => {
  const { a, b, block, run, advance } = await startStreams()
  const [both] = await block(consumers(1, [a, b]))
  const later = await block([...consumers(2, [b]), ...consumers(1, [a])])
  await run(`XADD ${a} 1-1 job 1`, 1)
  for (const id of [1, 2]) await run(`XADD ${b} ${id}-1 job 1`, 1)
  await advance(promptMs)
  expect(
    served([both!, ...later])
      .join(' ')
      .match(/job/g),
  ).toHaveLength(3)
})

test('the first waiter passes on its turn if it times out at any moment', async () => {
  const { a, send, run, replyTo, advance, newKeys } = await startStreams()
  for (let step = 0; step < 40; step++) {
    const [list] = newKeys()
    const kinds = [
      [(ms: number) => `XREADGROUP GROUP g c BLOCK ${ms} STREAMS ${a} >`, `XADD ${a} * job 1`],
      [(ms: number) => `XREAD BLOCK ${ms} STREAMS ${a} $`, `XADD ${a} * job 1`],
      [(ms: number) => `BLPOP ${list} ${ms / 1000}`, `RPUSH ${list} job`],
    ] as const
    for (const [wait, write] of kinds) {
      await run(`XGROUP SETID ${a} g $`)
      const [first, second] = [send(wait(100)), send(wait(250))]
      await advance(80 + step / 2)
      send(write, 1)
      await replyTo(second, 200)
      const winners = served([first, second]).filter((reply) => reply.includes('job'))
      if (wait(0).startsWith('XREAD ')) expect(second.reply, `step ${step}`).toContain('job')
      else expect(winners, `${write}, step ${step}`).toHaveLength(1)
    }
  }
})

test('without notifications, the periodic check finds each write', async () => {
  const { a, block, run, advance, routers } = await startStreams()
  const list = `${a}list`
  const calls = await block([...consumers(3, [a]), ...Array(3).fill(`BLPOP ${list} 0`)])
  routers[0]!.localMember!.peers.handlers.set('written', () => true)
  for (const count of [1, 2, 3]) {
    for (const write of [`XADD ${a} * job 1`, `RPUSH ${list} job`]) await run(write, 1)
    await advance(1000 + promptMs)
    expect(served(calls)).toHaveLength(2 * count)
  }
})

test('consumers get the entries that are added at a new leader', async () => {
  const { a, block, run, advance, world } = await startStreams()
  const calls = await block(consumers(20, [a]))
  world.nodes[1]!.pause()
  await advance(6000)
  for (const id of [1, 2, 3]) await run(`XADD ${a} ${id}-1 job 1`, 2)
  await advance(1000 + promptMs)
  expect(served(calls).sort()).toEqual([1, 2, 3].map((id) => `${a} ${id}-1 job 1`))
})

test('a first waiter that cannot read its other stream holds up nobody', async () => {
  const { a, b, block, run, advance, routers } = await startStreams()
  const calls = await block([...consumers(5, [a, b]), ...consumers(1, [a]), `XREAD BLOCK 0 STREAMS ${a} $`])
  const partitions = routers[0]!.clusterParts!.partitions
  const { transact } = Object.getPrototypeOf(partitions) as typeof partitions
  vi.mocked(partitions.transact).mockImplementation((transaction) =>
    transaction.keys.length > 1
      ? Promise.reject(new RequestError('CASKADE_UNAVAILABLE', 'no leader'))
      : transact.call(partitions, transaction),
  )
  await run(`XADD ${a} 1-1 job 1`, 1)
  await advance(2000 + promptMs)
  expect(served(calls)).toEqual([`${a} 1-1 job 1`, `${a} 1-1 job 1`])
})
