import { setTimeout as delay } from 'node:timers/promises'
import type { SeededRandom } from '@caskade/engine/testing'
import { succeedsWithin } from '@caskade/server/verify'
import { RealPorts } from '../key-order/real-ports.js'
import { dataFaults } from './data-faults.js'
import { checkFollowingBucket, setReplicas } from './factor-changes.js'
import { cause, type FaultName, faultNames, needsCalm, processFaults, zoneFaultNames } from './faults.js'
import { grayFaults } from './gray-faults.js'
import type { LayoutChoices } from './layout.js'
import { addViolation, endWithKill, hurryClients, type LoadedCluster } from './loaded-cluster.js'
import { recopyWith, restartAsInRunbook, restartWith } from './operations-with-faults.js'
import { recopyAfterSeconds, unattended } from './unattended.js'

interface PlanChoices {
  readonly seconds: number
  /** Those that the plan may use. */
  readonly faults: readonly FaultName[]
  readonly random: SeededRandom
  /** The time is not over before each fault has happened once. */
  readonly isEachCaused?: boolean
}

export interface Plan {
  readonly help: string
  /** Unless others are named. Absent: the plan takes none. */
  readonly faults?: readonly FaultName[]
  /** Those that may be named. Absent: all. */
  readonly possible?: readonly FaultName[]
  /** Settings of the nodes. */
  readonly env?: Readonly<Record<string, string>>
  /** The values from which the seed draws. Absent: three replicas and no zones. */
  readonly layouts?: LayoutChoices
  /** It begins with a complete cluster. */
  run(cluster: LoadedCluster, choices: PlanChoices): Promise<void>
}

const faultMsMin = 300
const faultMsMax = 30_000
/** A small part of the rate without faults. */
const conditionalWritesPerSecondMin = 3
const grayNames = Object.keys(grayFaults) as FaultName[]
const earlyRecopy = { CASKADE_RECOPY_AFTER_SECONDS: String(recopyAfterSeconds), CASKADE_RECOPY_DISK_PERCENT: '100' }
/** Records reach a table sooner. */
const smallMemtables = { CASKADE_MEMTABLE_BYTES: '8MiB' }

export const plans: Readonly<Record<string, Plan>> = {
  mixed: { help: 'all faults in random order, some at the same time', faults: faultNames, run: mixed },

  failover: {
    help: 'kills and cut cables, one at a time: how soon are all partitions writable?',
    faults: ['kill', 'cut'],
    run: (cluster, choices) => oneAtATime(cluster, choices, 0),
  },

  split: {
    help: 'the network is cut in two: eventual writes go on, and converge afterwards',
    faults: ['split'],
    run: (cluster, choices) => oneAtATime(cluster, choices, 15_000),
  },

  damage: {
    help: 'damaged files, a lost page cache, an emptied node and new addresses, one at a time and each at least once',
    faults: Object.keys(dataFaults) as FaultName[],
    run: (cluster, choices) => oneAtATime(cluster, { ...choices, isEachCaused: true }, 300),
  },

  resize: {
    help: 'grows to 5 and to 10 nodes, and shrinks to 3; with --faults, one of them follows each change at once',
    faults: [],
    // Other changes of the members would get in the way of its own.
    possible: faultNames.filter((name) => !needsCalm(name) && name !== 'storm'),
    async run(cluster, { seconds, faults, random }) {
      const { nodes } = cluster
      await measureBefore(cluster, seconds)
      for (const count of [5, 10, 3]) {
        const members = random.shuffled(nodes.members)
        beginPhase(cluster, `${members.length} to ${count}`)
        const change = count < members.length ? nodes.remove(members.slice(count)) : nodes.add(count - members.length)
        const choices = { node: members[0]!, forMs: 2000, isOnlyFault: false, random: random.fork() }
        await Promise.all([
          change,
          faults.length > 0 && delay(2000).then(() => cause(cluster, random.pick(faults), choices)),
        ])
        await nodes.complete()
      }
    },
  },

  'rolling-restart': {
    help: 'each node is stopped normally and started again; with --faults, another node has one of them each time',
    faults: [],
    possible: grayNames,
    async run(cluster, { seconds, faults, random }) {
      const { members } = cluster.nodes
      const names = random.shuffled(faults)
      await measureBefore(cluster, seconds)
      beginPhase(cluster, 'restarts')
      for (let i = 0; i < Math.max(members.length, names.length); i++) {
        const [node, name] = [members[i % members.length]!, names[i % names.length]]
        if (name === undefined) await restartAsInRunbook(cluster, node, random)
        else await restartWith(cluster, node, name, random.fork())
        await cluster.nodes.complete()
      }
    },
  },

  gray: {
    help: 'bit rot, hanging syncs, starvation, a crash loop, a clock a day ahead and an absence, each at least once',
    faults: grayNames,
    env: smallMemtables,
    run: (cluster, choices) => oneAtATime(cluster, { ...choices, isEachCaused: true }, 5000, true),
  },

  recopy: {
    help: 'each fault of the plan gray, while five machines make new copies for a dead one',
    faults: grayNames,
    possible: grayNames,
    // The low limit stands for a large store.
    env: { ...smallMemtables, ...earlyRecopy, CASKADE_MOVE_BYTES_PER_SECOND: '512k' },
    async run(cluster, choices) {
      const { nodes } = cluster
      await nodes.add(Math.max(0, 5 - nodes.members.length))
      beginPhase(cluster, 'faults')
      for (const [name, random] of rounds({ ...choices, isEachCaused: true })) {
        await nodes.complete()
        await recopyWith(cluster, name, random)
      }
    },
  },

  replace: {
    help: 'a node is killed, and replaced by a new one',
    async run(cluster, { seconds, random }) {
      await measureBefore(cluster, seconds)
      beginPhase(cluster, 'replace')
      await cause(cluster, 'replace', { node: random.pick(cluster.nodes.members), forMs: 0, isOnlyFault: true, random })
    },
  },

  unattended: {
    help: 'five machines make new copies by themselves: nodes return, the network splits, and two are lost for good',
    env: earlyRecopy,
    run(cluster) {
      beginPhase(cluster, 'faults')
      return unattended(cluster)
    },
  },

  zones: {
    help: 'a random replication factor and zones: zones and links fail, and the factor changes during faults',
    faults: zoneFaultNames,
    possible: zoneFaultNames,
    layouts: { nodes: [5, 6, 7], zones: [3, 3, 4], replicas: [1, 3, 5], otherReplicas: [1, 3, 5] },
    run: zones,
  },

  replicas: {
    help: 'ten nodes in three zones go from three replicas to five and back, and then a zone loses its disks',
    layouts: { nodes: [10], zones: [3], replicas: [3], otherReplicas: [5, 3] },
    async run(cluster, { random }) {
      const { nodes } = cluster
      const { replicas, otherReplicas } = nodes.layout!
      for (const next of [otherReplicas, replicas]) {
        beginPhase(cluster, `${nodes.replicas} to ${next} replicas`)
        await setReplicas(cluster, next, nodes.members[0]!)
      }
      beginPhase(cluster, 'zone lost')
      const largest = nodes.members.filter(({ zone }) => zone === 'a')
      await cause(cluster, 'zone-wipe', { node: random.pick(largest), forMs: 3000, isOnlyFault: true, random })
      await checkFollowingBucket(cluster)
    },
  },

  conditions: {
    help: 'failovers, pauses and moves, also with wrong clocks: conditional multi-master writes hold, and go on',
    faults: ['kill', 'cut', 'pause', 'clock', 'add', 'remove'],
    run: conditions,
  },

  'key-order': {
    help: 'failovers, pauses and moves: every command, route and call on the same lww keys is linearizable',
    faults: ['kill', 'cut', 'pause', 'add', 'remove'],
    run: keyOrder,
  },

  steady: {
    help: 'no faults: do memory and descriptors grow?',
    async run(cluster, { seconds }) {
      beginPhase(cluster, 'steady')
      await delay(seconds * 1000)
    },
  },
}

function beginPhase({ clients, print }: LoadedCluster, name: string): void {
  print(`phase: ${name}`)
  clients.partitions.phase = name
}

/** The first half of the time is not measured: the nodes still compile their code. */
async function measureBefore(cluster: LoadedCluster, seconds: number): Promise<void> {
  await cluster.nodes.balanced()
  await delay(seconds * 500)
  beginPhase(cluster, 'before')
  await delay(seconds * 500)
}

/** Each fault once in random order, again and again, until the time is over. */
function* rounds({
  seconds,
  faults,
  random,
  isEachCaused,
}: PlanChoices): Generator<[FaultName, SeededRandom, leftMs: number]> {
  const endsAt = performance.now() + seconds * 1000
  for (let round = 0; ; round++)
    for (const name of random.shuffled(faults)) {
      if (performance.now() >= endsAt && (round > 0 || !isEachCaused)) return
      yield [name, random.fork(), Math.ceil(endsAt - performance.now())]
    }
}

async function oneAtATime(
  cluster: LoadedCluster,
  choices: PlanChoices,
  forMs: number,
  untilDemoted = false,
): Promise<void> {
  beginPhase(cluster, 'faults')
  for (const [name, random] of rounds(choices)) {
    await cluster.nodes.complete()
    // A node that has returned gets back its share of the leaders.
    await delay(2000)
    await cause(cluster, name, {
      node: random.pick(cluster.nodes.members),
      forMs,
      isOnlyFault: true,
      random,
      untilDemoted,
    })
  }
}

/** Each fault happens alone, and then again while the replication factor changes. */
async function zones(cluster: LoadedCluster, choices: PlanChoices): Promise<void> {
  const { nodes } = cluster
  const { replicas, otherReplicas } = nodes.layout!
  beginPhase(cluster, 'faults')
  for (const [name, random] of rounds({ ...choices, isEachCaused: true })) {
    const draw = (isOnlyFault: boolean) => ({
      node: random.pick(nodes.members),
      forMs: random.pick([1000, 5000]),
      isOnlyFault,
      random,
    })
    await cause(cluster, name, draw(true))
    await nodes.complete()
    const during = draw(false)
    await setReplicas(cluster, nodes.replicas === replicas ? otherReplicas : replicas, during.node, () =>
      cause(cluster, name, during),
    )
  }
}

/** The cluster has at most one node more or less than at first. */
function withinSize(name: FaultName, moreNodes: number): FaultName {
  if (name === 'add' && moreNodes > 0) return 'remove'
  return name === 'remove' && moreNodes < 0 ? 'add' : name
}

/** With the fault `clock`, a node's clock is also wrong during each failover, so that the next leader's clock differs. */
async function conditions(cluster: LoadedCluster, choices: PlanChoices): Promise<void> {
  const { nodes, clients, findings } = cluster
  const { conditional } = clients
  if (conditional === undefined) throw new Error('the plan conditions needs multi-master buckets')
  const [firstCount, beganAtMs] = [nodes.members.length, performance.now()]
  beginPhase(cluster, 'faults')
  for (const [drawn, random] of rounds({ ...choices, isEachCaused: true })) {
    const name = withinSize(drawn, nodes.members.length - firstCount)
    // Other faults also hit partitions that still move after `add`.
    if (needsCalm(name)) await nodes.complete()
    const [node, forMs] = [random.pick(nodes.members), random.pick([1000, 3000, 6000])]
    const hasWrongClock = choices.faults.includes('clock') && name !== 'clock' && !needsCalm(name)
    const clockChoices = { node: random.pick([node, random.pick(nodes.members)]), forMs: forMs + 2000 }
    await Promise.all([
      hasWrongClock && cause(cluster, 'clock', { ...clockChoices, isOnlyFault: false, random: random.fork() }),
      delay(1000)
        .then(() => hurryClients(cluster))
        .then(() => cause(cluster, name, { node, forMs, isOnlyFault: false, random })),
    ])
  }
  const seconds = Math.round((performance.now() - beganAtMs) / 1000)
  if (conditional.acknowledged < conditionalWritesPerSecondMin * seconds)
    addViolation(findings, `only ${conditional.acknowledged} conditional writes were acknowledged in ${seconds} s`)
  await nodes.complete()
  const afterFaults = conditional.acknowledged
  if (!(await succeedsWithin(30_000, async () => conditional.acknowledged >= afterFaults + 50)))
    addViolation(findings, 'conditional writes do not resume after the faults')
}

/** The faults of the plan `conditions`, with more clients. */
async function keyOrder(cluster: LoadedCluster, choices: PlanChoices): Promise<void> {
  const { clients, findings, print } = cluster
  const seed = choices.random.below(2 ** 31)
  await using ports = await RealPorts.open(clients.context.target, seed)
  const order = ports.clients(`${clients.prefix}lww/order/`, seed, 40)
  order.start()
  await conditions(cluster, choices).finally(() => order.stop())
  for (const message of await order.check()) addViolation(findings, message)
  print(`checked the order of each key: ${JSON.stringify(order.counts)}`)
}

async function mixed(cluster: LoadedCluster, choices: PlanChoices): Promise<void> {
  const { nodes } = cluster
  const firstCount = nodes.members.length
  const longestMs = Math.min(faultMsMax, choices.seconds * 500)
  const extras = choices.faults.filter((name) => name in processFaults && name !== 'storm')
  beginPhase(cluster, 'faults')
  for (const [drawn, random, leftMs] of rounds(choices)) {
    const name = withinSize(drawn, nodes.members.length - firstCount)
    const hasSecond = extras.length > 0 && !needsCalm(name) && name !== 'storm' && random.chance(0.25)
    // Otherwise nodes may still be catching up, and partitions moving.
    const isComplete = needsCalm(name) || random.chance(0.6)
    if (isComplete) await nodes.complete()
    await delay(random.pick([0, 300, 2000]))
    await hurryClients(cluster)
    const hit = random.shuffled(nodes.members)
    const faults = (hasSecond ? [name, random.pick(extras)] : [name]).map((each, i) => {
      // As many short times as long ones.
      const forMs = Math.min(leftMs, Math.round(faultMsMin * (longestMs / faultMsMin) ** random.next()))
      return cause(cluster, each, {
        node: hit[i]!,
        forMs,
        isOnlyFault: isComplete && !hasSecond,
        random: random.fork(),
      })
    })
    await Promise.all(faults)
  }
  if (choices.faults.includes('kill')) await endWithKill(cluster, choices.random.pick(nodes.members))
}
