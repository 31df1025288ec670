import { cpSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { freePorts } from '@caskade/loadgen/testing'
import { caskadePath } from '@caskade/server/processes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { builtRelease, whyNotBuildable } from '../released-program.js'
import { TemporaryDirectory } from '../temporary-directory.js'
import { config, pollOptions } from './machines.js'
import { ReleaseNode } from './release-node.js'
import { type } from './runbook-steps.js'

const present = join(dirname(caskadePath), '../..')
const keys = Array.from({ length: 40 }, (_, i) => `cart:${i}`)

async function threeNodes(installed: string) {
  const directory = new TemporaryDirectory()
  const ports = await freePorts(9)
  const nodes = [0, 1, 2].map((i) => {
    const own = { peer: ports[3 * i]!, resp: ports[3 * i + 1]!, http: ports[3 * i + 2]! }
    const settings = { ...config, machine: `m${i}`, join: i === 0 ? [] : [`127.0.0.1:${ports[0]}`] }
    return new ReleaseNode(installed, join(directory.path, `${i}`), own, {
      ...settings,
      repairIntervalSeconds: 1,
      requestTimeoutMs: 30_000,
    })
  }) as [ReleaseNode, ReleaseNode, ReleaseNode]
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')))
    directory[Symbol.dispose]()
  })
  async function call(method: string, path: string, body?: object, { ports } = nodes[0]) {
    const sent = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(`http://127.0.0.1:${ports.http}/api/v1/${path}`, { method, ...sent })
    return (await response.json()) as { value?: string; siblings?: unknown[]; state?: string }
  }
  return {
    nodes,
    caskade: (command: string) =>
      type({ httpPortOf: () => nodes[0].ports.http, remote: async () => {} }, `caskade ${command}`),
    createBucket: async (rule: string) =>
      expect(await call('PUT', 'buckets/cart:', { kind: 'multi-master', rule })).toMatchObject({ state: 'active' }),
    complete: () =>
      vi.waitFor(async () => {
        for (const node of nodes)
          expect(await call('GET', 'cluster', undefined, node)).toMatchObject({
            withoutLeader: 0,
            withFewerCopies: 0,
            spareNodes: 1,
          })
      }, pollOptions),
    write: (value: string, level: string, node = nodes[0]) =>
      Promise.all(keys.map((key) => call('PUT', `kv/${key}?consistency=${level}`, { value }, node))),
    async values(level: string, node = nodes[0]) {
      const replies = await Promise.all(
        keys.map((key) => call('GET', `kv/${key}?consistency=${level}`, undefined, node)),
      )
      return new Set(replies.map(({ value }) => value))
    },
  }
}

test('an old copy of a disk catches up after all nodes have restarted, and drops no new write', {
  timeout: 300_000,
}, async () => {
  const { nodes, createBucket, complete, write, values } = await threeNodes(present)
  for (const node of nodes) await node.start()
  await complete()
  await createBucket('lww')
  const copied = nodes[2]
  await write('one', 'eventual', copied)
  await copied.stop()
  cpSync(copied.directory, `${copied.directory}-copy`, { recursive: true })
  await copied.start()
  await complete()
  await write('two', 'all', copied)
  await Promise.all(nodes.map((node) => node.stop()))
  rmSync(copied.directory, { recursive: true })
  renameSync(`${copied.directory}-copy`, copied.directory)
  await Promise.all([nodes[0].start(), nodes[1].start()])
  await copied.start()
  expect(await values('quorum', copied)).toEqual(new Set(['two']))
  await complete()
  await write('three', 'all', copied)
  for (const node of nodes) expect(await values('one', node)).toEqual(new Set(['three']))
  expect(copied.output).toContain('old-copy-detected')
  expect(nodes.map(({ output }) => output).join()).not.toMatch(/writes-may-be-lost|records-corrupt/)
})

const whyNot = whyNotBuildable('78dd70a2')

test.skipIf(whyNot !== undefined)(
  whyNot ?? 'a cluster of 0.4.0 with a fence in the future heals after the upgrade, and doctor names the fence',
  { timeout: 900_000 },
  async () => {
    const { nodes, caskade, createBucket, complete, write, values } = await threeNodes(await builtRelease('78dd70a2'))
    const [first, second, third] = nodes
    first.clockOffsetMs = 3_600_000
    await first.start()
    await createBucket('lww')
    // Repair rounds must move the repaired times into the future, which no API shows.
    await delay(4000)
    await first.stop()
    first.clockOffsetMs = 0
    rmSync(join(first.directory, 'CLOCK'), { force: true })
    for (const node of nodes) await node.start()
    await complete()
    await write('tea', 'eventual', second)
    await vi.waitFor(async () => expect(await values('one', third)).toEqual(new Set(['tea'])), pollOptions)
    expect(await values('one'), 'the first node of 0.4.0 ignores the writes').toContain(undefined)
    for (const node of [third, first, second]) {
      await node.stop()
      node.installed = present
      await node.start()
      await complete()
    }
    await vi.waitFor(async () => expect(await values('one')).toEqual(new Set(['tea'])), pollOptions)
    expect(await caskade('doctor')).toMatch(/The write fence of the multi-master buckets is 5\d min in the future/)
    await caskade('upgrade finish')
    await third.stop('SIGKILL')
    await write('milk', 'quorum', second)
    expect(await values('quorum')).toEqual(new Set(['milk']))
    expect(nodes.map(({ output }) => output).join()).not.toContain('deleted-values-removed')
  },
)
