import { hiddenPrefix, hiddenSpace, isRedoKey } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { start } from '../clusters/blocking-cluster.js'
import { linkOf } from '../world/network.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'

/* A fault at each step of a group's commit, whose scripts change a list and a sorted set with redo records. */

const [log, board] = ['{a}log', '{a}board']
const members = 200
const source = "redis.call('zincrby', KEYS[2], 1, 'm' .. ARGV[1] % 4) return redis.call('rpush', KEYS[1], ARGV[1])"
const groupSize = 3
const failoverMs = 4000
const timeoutMs = 60_000

function cutPower(nodes: readonly SimulatedNode[]): () => void {
  for (const node of nodes) {
    node.crash()
    node.strongDisk.loseUnsynced()
  }
  return () => {
    for (const node of nodes) node.start()
  }
}

const links = (world: World, leader: SimulatedNode, link: (other: number) => number[]): Set<number> =>
  new Set(world.nodes.flatMap((node) => (node === leader ? [] : link(node.index))))

/** Each begins a fault, and returns the function that ends it. */
const faults: Record<string, (world: World, leader: SimulatedNode) => () => void> = {
  'the leader is cut off': (world, leader) =>
    world.network.cut(links(world, leader, (other) => [linkOf(leader.index, other), linkOf(other, leader.index)])),
  'the leader hears nobody': (world, leader) =>
    world.network.cut(links(world, leader, (other) => [linkOf(other, leader.index)])),
  'the leader is killed': (_, leader) => {
    leader.kill()
    return () => leader.start()
  },
  'all machines lose power': (world) => cutPower(world.nodes),
}

test.each(Object.keys(faults))('each script applies once, and in order, if %s', { timeout: 300_000 }, async (fault) => {
  const cluster = await start(3, { durability: 'machine' })
  const { world, run } = cluster
  const scores = Array.from({ length: members }, (_, i) => i)
  await run(`ZADD ${board} ${scores.map((i) => `${i} m${i}`).join(' ')}`, 0, timeoutMs)
  const applied: number[] = []
  const outcomes = new Set<string>()
  let sent = 0

  /** Returns whether the replies came before the fault. */
  async function round(steps: number): Promise<boolean> {
    // Only pages that their leader has written before get redo records.
    for (let i = 0; i < 8; i++)
      expect(await run(`ZINCRBY ${board} 1 m${i % 4}`, 0, timeoutMs)).toBe(`${++scores[i % 4]!}`)
    const leader = world.nodes[cluster.leadingNode(log)]!
    const server = leader.process!.server!
    const pages = [...server.router.store.scan({ prefix: hiddenPrefix(hiddenSpace.page) })]
    expect(pages.some(({ key }) => isRedoKey(key))).toBe(true)
    const values = Array.from({ length: groupSize }, () => ++sent)
    const call = { isGroup: false, hasEnded: false, replies: undefined as string | undefined }
    const pipeline = values.map((value) => ['EVAL', source, '2', log, board, `${value}`])
    server.use(
      () => server.scripts(pipeline, timeoutMs, (count) => (call.isGroup = count === groupSize)),
      (replies) => Object.assign(call, { replies, hasEnded: true }),
    )
    const progress = { steps }
    await world.run(Number.POSITIVE_INFINITY, () => call.hasEnded || progress.steps-- === 0)
    const wasAnswered = call.hasEnded
    const end = faults[fault]!(world, leader)
    await cluster.advance(failoverMs)
    end()
    await world.run(world.nowMs + timeoutMs, () => call.hasEnded)
    await cluster.advance(failoverMs)

    const listed = (await run(`LRANGE ${log} 0 -1`, 0, timeoutMs))!.split(' ').filter(Boolean).map(Number)
    const added = listed.length - applied.length
    // The client loses its replies only with its node.
    if (wasAnswered || leader.process!.server === server)
      expect([added, call.replies]).toEqual([
        groupSize,
        values.map((_, i) => `:${applied.length + i + 1}\r\n`).join(''),
      ])
    if (call.isGroup) outcomes.add(`${added} applied`)
    for (const value of values.slice(0, added)) {
      applied.push(value)
      scores[value % 4]!++
    }
    expect(listed).toEqual(applied)
    const all = scores.map((_, i) => `m${i}`).join(' ')
    expect(await run(`ZMSCORE ${board} ${all}`, 0, timeoutMs)).toBe(scores.join(' '))
    return wasAnswered && call.isGroup
  }

  for (let steps = 0; !(await round(steps));) steps += rounds(1, 2)
  const keepsClient = fault.includes('cut off') || fault.includes('hears')
  expect([...outcomes].sort()).toEqual([...(keepsClient ? [] : ['0 applied']), `${groupSize} applied`])
})
