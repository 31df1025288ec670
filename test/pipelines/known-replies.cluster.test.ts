import { readdirSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { testSeed } from '../support/test-seed.js'
import type { KeyModel } from './key-model.js'
import { get, set } from './known-commands.js'
import { LoadedNodes } from './loaded-nodes.js'
import { strongPrefix } from './random-pipelines.js'
import { nodeIndexes } from './three-nodes.js'

const otherThan = (node: number) => (node + 1) % nodeIndexes.length

/** The pauses are long enough for reads to be hedged, and some for writes to be sent again. */
async function pauseBriefly(load: LoadedNodes, node: number, pauseMs: number): Promise<void> {
  load.nodes.pause(node)
  await delay(pauseMs)
  await load.until('commands wait at the paused node', () => load.clients[node]!.every(({ awaited }) => awaited))
  load.nodes.resume(node)
}

/** The visitor's commands need the paused node: it has most keys of `two:`, and reads of `all:` ask every replica. */
async function pauseUntilTimeouts(load: LoadedNodes, node: number): Promise<void> {
  const { nodes, visitor } = load
  const { pipelines } = visitor
  const writes = pipelines.keysOf('two:', 20).map((model) => set(model, pipelines.value()))
  const reads = pipelines.keysOf('all:', 20).map(get)
  await load.complete()
  await visitor.connect(otherThan(node))
  nodes.pause(node)
  const outcomes = await load.finish('commands time out', visitor.run(otherThan(node), [...writes, ...reads]))
  expect(outcomes).toEqual(expect.arrayContaining(['uncertain', 'refused']))
  const puts = pipelines.keysOf('two:', 16).map((model) => set(model, pipelines.value()))
  const failed = await load.finish('HTTP requests fail', visitor.runOverHttp(otherThan(node), puts))
  expect(failed.filter((outcome) => outcome !== 'succeeded')).not.toEqual([])
  nodes.resume(node)
}

async function untilReplaced(load: LoadedNodes, node: number, member: number): Promise<void> {
  await load.until(`others lead the partitions of node ${node}`, async () => {
    const { nodes, withoutLeader } = await load.nodes.status(otherThan(node))
    return withoutLeader === 0 && nodes.find((each) => each.node === member)!.leads === 0
  })
}

/** The former leader wakes up to reads of keys that have changed at the new leaders, and to new writes. */
async function pauseUntilReplaced(load: LoadedNodes, node: number): Promise<void> {
  const { nodes, visitor } = load
  const keys = visitor.pipelines.keysOf(strongPrefix, 50)
  const setAnew = (model: KeyModel) => set(model, visitor.pipelines.value())
  await load.finish('the keys are written', visitor.runUntilSucceeded(node, keys, setAnew))
  await load.complete()
  const { node: member } = await nodes.status(node)
  nodes.pause(node)
  await untilReplaced(load, node, member)
  await load.finish('the new leaders take writes', visitor.runUntilSucceeded(otherThan(node), keys, setAnew))
  const waiting = visitor.run(node, [...keys.map(get), ...keys.map(setAnew), ...visitor.pipelines.next()])
  await load.until('the pipeline waits at the paused node', () => visitor.awaited !== undefined)
  nodes.resume(node)
  await load.finish('the former leader replies', waiting)
}

async function killAndRestart(load: LoadedNodes, node: number): Promise<void> {
  await load.complete()
  const { node: member } = await load.nodes.status(node)
  const disconnected = load.count('disconnected')
  await load.nodes.kill(node)
  await load.until('commands are cut off', () => load.count('disconnected') > disconnected)
  await untilReplaced(load, node, member)
  const succeeded = load.count('succeeded')
  await load.until('two nodes serve commands', () => load.count('succeeded') > succeeded + 500)
  await load.nodes.start(node)
}

const seeds = Array.from({ length: rounds(3, 1) }, (_, i) => testSeed + i)

test.each(seeds)(
  'random pipelines and HTTP requests get the right replies through pauses, timeouts and a kill (seed %i)',
  async (seed) => {
    const random = new SeededRandom(seed)
    await using load = new LoadedNodes(random)
    await load.start()
    await load.progress(rounds(40, 6))
    for (const node of random.shuffled(nodeIndexes)) {
      await pauseBriefly(load, node, random.between(20, 400))
      await load.progress(rounds(10, 2))
    }
    for (const fault of [pauseUntilTimeouts, pauseUntilReplaced, killAndRestart]) {
      await fault(load, random.pick(nodeIndexes))
      await load.progress(rounds(30, 5))
    }
    await load.checkAllKeys()

    expect(load.nodes.problems()).toEqual([])
    for (const node of nodeIndexes) {
      const files = readdirSync(load.nodes.at(node).server.directory, { recursive: true })
      expect(files, 'memtables have been flushed').toContainEqual(expect.stringMatching(/\.sst$/))
    }
  },
)
