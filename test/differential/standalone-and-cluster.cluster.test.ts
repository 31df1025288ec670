import { rounds, SeededRandom } from '@caskade/engine/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { NodeProcesses } from '../chaos/node-processes.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { testSeed } from '../support/test-seed.js'
import { Comparison } from './comparison.js'
import { collectionTypes, LargeSteps, type Shape } from './large-steps.js'
import { chainOfKeys, SmallSteps, undeclaredKeys } from './small-steps.js'
import { inMulti, inScript, type Step, scripts, stepText, times } from './steps.js'

/* What works on one node works on several. All nodes are processes with the default limits and deadlines. */

vi.setConfig({ testTimeout: 900_000, hookTimeout: 600_000 })

const seed = testSeed >>> 0
const valueBytesMax = 8 << 20
const directories = [new TemporaryDirectory(), new TemporaryDirectory()]
let standalone: NodeProcesses
let cluster: NodeProcesses

beforeAll(async () => {
  standalone = await NodeProcesses.start(directories[0]!.path, 1)
  cluster = await NodeProcesses.start(directories[1]!.path, 1)
})

afterAll(async () => {
  await Promise.all([standalone.end(), cluster.end()])
  for (const directory of directories) directory[Symbol.dispose]()
})

async function growTo(nodes: number): Promise<void> {
  await cluster.add(nodes - cluster.members.length)
  if (nodes > 1) await cluster.complete()
}

/** Each test begins without keys and has random numbers of its own, so it can be run by itself. */
async function begin(nodes: number) {
  await growTo(nodes)
  const title = expect.getState().currentTestName!
  const random = new SeededRandom(Buffer.from(title).reduce((sum, byte) => (31 * sum + byte) >>> 0, seed))
  const both = new Comparison(seed, standalone.respPorts[0]!, () => cluster.respPorts)
  onTestFinished(() => both.close())
  await both.allSame([[['FLUSHALL']], [['SCRIPT', 'FLUSH']]])
  return { both, random }
}

async function compareCollection(both: Comparison, random: SeededRandom, shape: Shape): Promise<void> {
  const steps = new LargeSteps(random, shape)
  await both.allSame(steps.fill())
  const [dump] = await both.same([['DUMP', steps.key]])
  if (Buffer.isBuffer(dump) && dump.length <= valueBytesMax)
    await both.same([['RESTORE', steps.key, '0', dump, 'REPLACE']])
  await both.allSame(steps.use())
}

/** Each power of ten is as likely. */
const upTo = (random: SeededRandom, most: number) => Math.ceil(most ** random.next())

/** Each has more than 12 MiB. The short run has one, with few long members. */
function largeShapes(nodes: number): Shape[] {
  const size = { members: rounds(200_000, 20_000), memberBytes: rounds(70, 700) }
  const count = nodes === 3 ? rounds(5, 1) : 2
  return times(count, (i) => ({ type: collectionTypes[(seed + nodes + i) % collectionTypes.length]!, ...size }))
}

const write = ['INCR', 'written']
const listings = [['KEYS', '*'], ['SCAN', '0'], ['DBSIZE'], ['RANDOMKEY']]
const inEachForm = (command: string[]) => [
  inMulti([write, command]),
  ...Object.values(scripts).map((source) => inScript([write, command], [], source)),
]
const longValues = (prefix: string) => times(2, (i) => [`${prefix}${i}`, Buffer.alloc(7 << 20, 'x')])

/** What a node alone does and a cluster refuses, with the way out that the error must name. */
const refusals: { what: string; steps: () => Step[]; wayOut: RegExp }[] = [
  {
    what: 'a listing in a transaction',
    steps: () => listings.flatMap(inEachForm),
    wayOut: /by itself.*--partitions 1/,
  },
  {
    what: 'a flush in a transaction',
    steps: () => [['FLUSHDB'], ['FLUSHALL']].flatMap(inEachForm),
    wayOut: /by itself/,
  },
  {
    what: 'a write of more than 12 MiB in strings or in one member',
    steps: () => [
      [['MSET', ...longValues('{tag}').flat()]],
      [['XADD', 'stream', '1-1', ...longValues('').flat()]],
      inMulti(longValues('{tag}').map((pair) => ['SET', ...pair])),
    ],
    wayOut: /12 MiB.*split it/i,
  },
  {
    what: 'a script with the flag no-cluster',
    steps: () => [inScript([write], [], `#!lua flags=no-cluster\n${scripts.call}`)],
    wayOut: /'no-cluster' flag/,
  },
]

describe.each([3, 5])('a node alone and %i nodes', (nodes) => {
  // The moves to five nodes take too long for the short run.
  const waitsForMoves = nodes <= rounds(5, 3)

  test('answer the same while nodes join', async () => {
    const { both, random } = await begin(nodes - 2)
    const small = new SmallSteps(random)
    const types = waitsForMoves ? collectionTypes : [random.pick(collectionTypes)]
    const earlier = types.map((type) => new LargeSteps(random, { type, members: rounds(10_000, 500), memberBytes: 70 }))
    for (const steps of earlier) await both.allSame(steps.fill())
    for (let i = 0; i < 50; i++) await both.allSame(small.next())
    const waiting = earlier.flatMap((steps) => [...steps.use(), ...undeclaredKeys(random, upTo(random, 100))])
    // How many of these run depends on the machine. That must not change the later steps.
    const meanwhile = new SmallSteps(new SeededRandom(random.below(2 ** 30)))
    both.isGrowing = true
    let isStarting = true
    const started = cluster.add(2).finally(() => {
      isStarting = false
    })
    const work = async () => {
      while (isStarting) await both.allSame(meanwhile.next())
      for (const step of waiting) {
        await both.same(step)
        for (let i = rounds(5, 1); i > 0; i--) await both.allSame(small.next())
      }
    }
    for (const result of await Promise.allSettled([started, work()]))
      if (result.status === 'rejected') throw result.reason
    if (waitsForMoves) await cluster.complete()
    await both.sameData()
  })

  if (!waitsForMoves) return

  test('answer the same to random commands, transactions and scripts', async () => {
    const { both, random } = await begin(nodes)
    for (let round = rounds(5, 1); round > 0; round--) {
      const small = new SmallSteps(random)
      for (let i = rounds(400, 150); i > 0; i--) await both.allSame(small.next())
    }
    await both.sameData()
  })

  test('answer the same to scripts with undeclared keys', async () => {
    const { both, random } = await begin(nodes)
    for (const count of [1000, ...times(rounds(5, 1), () => upTo(random, 300))]) {
      await both.allSame(undeclaredKeys(random, count))
      await both.allSame(chainOfKeys(random, Math.ceil(count / 10)))
    }
    await both.sameData()
  })

  test.each(collectionTypes)('answer the same for each size of a %s', async (type) => {
    const { both, random } = await begin(nodes)
    for (const members of [1, ...times(rounds(4, 1), () => upTo(random, rounds(30_000, 2000)))])
      await compareCollection(both, random, { type, members, memberBytes: upTo(random, 200) })
    await both.sameData()
  })

  for (const shape of largeShapes(nodes))
    test(`answer the same for a large ${shape.type}`, async () => {
      const { both, random } = await begin(nodes)
      await compareCollection(both, random, shape)
      await both.sameData()
    })

  test.each(refusals)('differ in $what, which has no effect and names the way out', async ({ steps, wayOut }) => {
    const { both } = await begin(nodes)
    await both.same([write])
    for (const step of steps())
      for (const errors of await both.errorsInCluster(step)) expect(errors, stepText(step)).toMatch(wayOut)
    await both.sameData()
  })
})
