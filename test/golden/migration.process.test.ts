import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { lowestProtocol } from '@caskade/cluster/internal'
import { FormatGate, NodeStores } from '@caskade/cluster/testing'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { scratch } from '../backup/runner.js'
import { changesUpTo } from '../support/change-stream.js'
import { builtRelease, releases, whyNotBuildable } from '../support/released-program.js'
import { ask, balance, type Ports, readBalance, readContent } from './fixture-content.js'
import type { FixturePast } from './fixture-features.js'
import { configsOf, fencedKeys, fixtures, unpack, writtenAtMs } from './fixture-nodes.js'

// Members whose cluster uses a protocol that this release does not speak.

const pollOptions = { timeout: 60_000, interval: 100 }
const portsOf = ({ resp, http }: Node): Ports => ({ resp: resp.port, http: http.port })
const stoppedCluster = (version: string): RegExp =>
  new RegExp(`^${releases.find((release) => release.version === version)!.commit}-cluster-stopped`)

/** The archive that `matches`, unpacked. Its nodes are closed with the test. */
async function unpacked(matches: RegExp) {
  const fixture = fixtures.find(({ name }) => matches.test(name))!
  const directory = scratch()('')
  unpack(fixture, directory)
  const configs = await configsOf(fixture, directory)
  const nodes = new Set<Node>()
  const stop = async (...some: Node[]) => {
    for (const node of some) nodes.delete(node)
    await Promise.all(some.map((node) => node.close()))
  }
  onTestFinished(() => stop(...nodes))
  async function start(index: number, more: Partial<NodeConfig> = {}, program = startNode): Promise<Node> {
    const node = await program({ ...configs[index], ...more })
    nodes.add(node)
    return node
  }
  const startAll = (more?: Partial<NodeConfig>, program = startNode) =>
    Promise.all(configs.map((_, index) => start(index, more, program)))
  const answers = (): unknown[] =>
    readFileSync(join(directory, 'answers.ndjson'), 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line))
  const content = async (node: Node) => (await readContent(fixture, portsOf(node))).map((line) => JSON.parse(line))
  return { directory, start, startAll, stop, answers, content }
}

const untilWhole = (node: Node) =>
  vi.waitFor(async () => {
    expect((await ask(portsOf(node), 'GET', 'cluster'))[1]).toMatchObject({ withoutLeader: 0, withFewerCopies: 0 })
  }, pollOptions)

const latest = releases.at(-1)!.commit
const whyNot = whyNotBuildable(latest)

test.skipIf(whyNot !== undefined)(
  whyNot ?? 'beside nodes with an unfinished upgrade, a node refuses to start, and can go back',
  { timeout: 900_000 },
  async () => {
    const old: { startNode: typeof startNode } = await import(
      pathToFileURL(join(await builtRelease(latest), 'dist/index.js')).href
    )
    const { start, startAll, stop, answers, content } = await unpacked(/-unfinished$/)
    const [first, second, third] = (await startAll({}, old.startNode)) as [Node, Node, Node]
    await stop(third)
    await expect(start(2)).rejects.toThrow(
      /^this cluster uses protocol 10, and node [12] runs an older release: finish the upgrade with 0.6.0, or stop all/,
    )
    const returned = await start(2, {}, old.startNode)
    await untilWhole(returned)
    await vi.waitFor(
      async () => expect((await ask(portsOf(first), 'POST', 'cluster/upgrade/finish'))[0]).toBe(200),
      pollOptions,
    )
    await stop(returned)
    const upgraded = await start(2)
    for (const node of [upgraded, second]) await untilWhole(node)
    expect(await content(upgraded)).toMatchObject(answers())
  },
)

test.each([stoppedCluster('0.0.2'), stoppedCluster('0.4.0')])(
  'a node of %s that is killed at any step of its migration has all its records',
  async (name) => {
    const { directory, start, stop, answers, content } = await unpacked(name)
    // A copy of an open directory is what a kill leaves.
    const copies: string[] = []
    const copy = () =>
      cpSync(join(directory, 'node-1'), copies[copies.push(join(directory, `killed-${copies.length}`)) - 1]!, {
        recursive: true,
      })
    const around = <T extends object>(prototype: T, method: keyof T) => {
      const original = prototype[method] as (...args: unknown[]) => Promise<unknown>
      return vi
        .spyOn(prototype as Record<string, typeof original>, method as string)
        .mockImplementationOnce(async function (this: T, ...args: unknown[]) {
          copy()
          return original.apply(this, args).finally(copy)
        })
    }
    const spies = [around(NodeStores.prototype, 'openDisk'), around(FormatGate.prototype, 'raise')]
    await stop(await start(0))
    for (const spy of spies) spy.mockRestore()
    expect(copies).toHaveLength(4)
    for (const [i, dataDir] of copies.entries()) {
      const round = await unpacked(name)
      const nodes = await Promise.all([round.start(0, { dataDir }), round.start(1), round.start(2)])
      await untilWhole(nodes[0])
      expect(nodes[0].partitions!.node.topology!.protocol).toBe(lowestProtocol)
      expect(await content(nodes[0]), `step ${i}`).toMatchObject(answers())
      await round.stop(...nodes)
    }
  },
  300_000,
)

test('a history from before the changes of buckets were published resets their readers', async () => {
  const { directory, startAll } = await unpacked(stoppedCluster('0.4.0'))
  const { lastCursor }: FixturePast = JSON.parse(readFileSync(join(directory, 'past.json'), 'utf8'))
  const ports = portsOf((await startAll())[0]!)
  let round = 0
  const typesOf = async (multiMaster: boolean) => {
    const key = `end:${round++}`
    expect((await ask(ports, 'PUT', `kv/${key}`, { value: 1 }))[0]).toBe(200)
    return (await changesUpTo(ports.http, lastCursor, key, { multiMaster })).map(({ type }) => type)
  }
  await vi.waitFor(async () => expect(await typesOf(true)).toContain('reset'), pollOptions)
  expect(await typesOf(false)).not.toContain('reset')
})

test('a fence in the future heals', async () => {
  const { startAll, stop } = await unpacked(/-future-fence$/)
  const errorMs = writtenAtMs + 300_000 - Date.now()
  const [first, second, third] = (await startAll({ clock: () => Date.now() + errorMs, repairIntervalSeconds: 1 })) as [
    Node,
    Node,
    Node,
  ]
  const values = async (level: string) =>
    new Set(
      await Promise.all(
        fencedKeys.map(
          async (key) =>
            ((await ask(portsOf(first), 'GET', `kv/${key}?consistency=${level}`))[1] as { value?: string }).value,
        ),
      ),
    )
  await expect.poll(() => values('one'), pollOptions).toEqual(new Set(['tea']))
  await stop(third)
  for (const key of fencedKeys) expect((await ask(portsOf(second), 'PUT', `kv/${key}`, { value: 'milk' }))[0]).toBe(200)
  expect(await values('quorum')).toEqual(new Set(['milk']))
})

test('replicas that are marked as damaged stay so until they have new copies', async () => {
  const { start, answers, content } = await unpacked(/-damaged$/)
  const first = await start(0)
  const damaged = () => first.partitions!.node.files!.damage.partitions
  await expect.poll(damaged, pollOptions).toBe(16)
  await Promise.all([start(1), start(2)])
  await expect.poll(damaged, pollOptions).toBe(0)
  expect(await content(first)).toMatchObject(answers())
})

test('moves and a change of N that were under way end', async () => {
  const { start, answers, content } = await unpacked(/-moving$/)
  const first = await start(0)
  const { node } = first.partitions!
  expect([node.topology!.moves.length > 0, node.topology!.buckets[0]!.change]).toMatchObject([true, { n: 2 }])
  const [second] = await Promise.all([start(1), start(2), start(3)])
  await vi.waitFor(() => {
    const { moves, buckets, members, claim } = node.topology!
    expect([moves, buckets[0]!.change, buckets[0]!.n, members[0]!.state]).toEqual([[], undefined, 2, 'drained'])
    expect(claim.flat()).not.toContain(1)
  }, pollOptions)
  const withoutBuckets = (lines: unknown[]) => lines.filter((line) => (line as string[])[0] !== 'buckets')
  expect(withoutBuckets(await content(second))).toMatchObject(withoutBuckets(answers()))
  expect(await readBalance(portsOf(second))).toBe(balance)
})
