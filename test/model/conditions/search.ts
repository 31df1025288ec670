import { checkOneOrder, checkRevival, checkSurvival } from './invariants.js'
import { isCollectable, Leadership, losePower, plainWrite, store } from './protocol.js'
import { covers, latestStamp, merge, mint } from './records.js'
import { type ConditionRule, powerCutsMax, Violation, World } from './world.js'

export interface ConditionFinding {
  readonly violation: string
  readonly seed: number
  readonly history: readonly (readonly (string | number)[])[]
}

/**
 * A round of repair, as early as it can collect the record of one replica (docs/internals/cluster/repair.md#rounds).
 */
function collect(world: World): void {
  const { record } = world.random.pick(world.replicas)
  const through = latestStamp(record)
  if (through <= world.collectedThrough || !isCollectable(world, record, through)) return
  for (const node of world.nodes) node.fence = Math.max(node.fence, through)
  for (const node of world.replicas) node.record = merge(world.resolution, node.record, record)
  const older = world.replicas.flatMap((node) => node.record.siblings).filter((each) => each.stamp <= through)
  if (!world.replicas.every((node) => older.every((each) => covers(node.record, each)))) return
  for (const node of world.replicas) node.synced = node.record
  world.collectedThrough = through
  world.note('collected through', through)
}

/** Changes of expiry at one leader, which stalls now and then, and a plain write at any replica. */
function scheduleStalls(world: World): void {
  const { random, nodes, replicas } = world
  const leadership = new Leadership(world, random.pick(nodes))
  world.hasSkew = random.chance(0.5)
  if (world.hasSkew) for (const node of nodes) node.clockOffset = random.below(40)
  for (const name of ['w1', 'w2']) world.start(leadership.write(name))
  world.after(random.below(40), undefined, () => world.start(plainWrite(world, random.pick(replicas), 'p3')))
}

/** Power cuts of a minority of the replicas, and fsyncs. */
function schedulePowerCuts(world: World, ticks: number, onCut: () => void): void {
  const { random, replicas } = world
  const victims = replicas.slice(0, replicas.length - world.majority)
  for (let i = 0; i < powerCutsMax; i++)
    world.after(random.below(ticks), undefined, () => {
      const node = random.pick(victims)
      world.start(losePower(world, node))
      onCut()
    })
  for (const node of victims)
    world.after(random.below(2 * ticks), node, () => Object.assign(node, { synced: node.record }))
}

/** Schedules requests and faults. Each history has its own mix, because most violations need several faults of one kind. */
function schedule(world: World): void {
  const { random, nodes, replicas } = world
  const offset = (): number => random.pick([0, 0, 1000, -1000]) + random.below(100)
  const leaderships: Leadership[] = []
  const failOver = (): unknown => leaderships.push(new Leadership(world, random.pick(nodes)))
  const hasExactClocks = random.chance(0.3)
  world.hasSkew = !hasExactClocks
  if (!hasExactClocks) for (const node of nodes) node.clockOffset = offset()
  // Earlier leaderships have raised the step.
  world.reservation = { term: 0, step: random.below(8), ceiling: 0 }
  if (random.chance(0.4)) {
    const first = { name: 'future', stamp: 100_000, expiresAt: 0, ancestors: new Set<never>() }
    const record = mint(world.resolution, nodes[0]!.record, nodes[0]!.record, 0, first)
    for (const node of replicas) node.record = node.synced = record
  }
  failOver()
  let count = 0
  const request = (leadership: Leadership): void => world.start(leadership.write(`w${++count}`))
  const faults: (() => unknown)[] = [
    failOver,
    failOver,
    () => request(leaderships.at(-2) ?? leaderships[0]!),
    () => request(random.pick(leaderships)),
    () => collect(world),
    () => collect(world),
    () => Object.assign(random.pick(nodes), { pausedUntil: world.now + random.below(80) }),
    () => hasExactClocks || Object.assign(random.pick(nodes), { clockOffset: offset() }),
    () => {
      const node = random.pick(nodes)
      node.fence = Math.max(node.fence, world.clockOf(node) - 50)
    },
    // Anti-entropy, a hint, or the read repair of a plain read.
    () => {
      const [{ record }, to] = [random.pick(replicas), random.pick(replicas)]
      world.send(undefined, to, () => store(world, to, record))
    },
  ].filter(() => random.chance(0.6))
  if (world.hasPlainWrites) faults.push(() => world.start(plainWrite(world, random.pick(replicas), `p${++count}`)))
  const ticks = random.pick([60, 200])
  if (world.hasPowerCuts) schedulePowerCuts(world, ticks, failOver)
  for (let i = 0; i < 10; i++) world.after(random.below(ticks), undefined, () => request(leaderships.at(-1)!))
  for (let i = 0; i < faults.length * 3; i++) world.after(random.below(ticks), undefined, random.pick(faults))
}

/** The histories from this seed on have the rules of an upgraded cluster. */
export const firstUpgradedSeed = 1_000_000

/** Runs one history, and returns its world and its violation. */
function runHistory(seed: number, without?: ConditionRule): [World, string | undefined] {
  const world = new World(seed, without, seed >= firstUpgradedSeed)
  try {
    if (world.hasOnlyStalls) scheduleStalls(world)
    else schedule(world)
    world.run()
    checkSurvival(world)
    if (world.hasOneOrder) checkOneOrder(world)
    else checkRevival(world)
    return [world, undefined]
  } catch (error) {
    if (error instanceof Violation) return [world, error.message]
    throw error
  }
}

export function searchConditions(first: number, count: number, without?: ConditionRule): ConditionFinding | undefined {
  for (let seed = first; seed < first + count; seed++) {
    const [world, violation] = runHistory(seed, without)
    if (violation !== undefined) return { violation, seed, history: world.log }
  }
  return undefined
}

/** Where to begin the search for rules whose violations are rare. After a change of the model, it takes longer. */
const firstSeeds: Partial<Record<ConditionRule, number>> = {
  'reserve-before-read': 590_076,
  'unverified-completes-no-read': 264,
  'verify-with-enough': 7677,
  'read-repair': 1394,
  'repair-to-majority': 464,
  'confirm-after-read': 8248,
  'stamp-before-read': 3556,
  'above-old-ceiling': 421,
  'below-own-ceiling': 5428,
  'above-previous-stamp': 293,
  'advance-to-stamp': 622,
  'step-for-future-keys': 1665,
  'step-after-uncertain': 1326,
  'step-above-fence': 494,
  'no-remint': 389,
  'refuse-outdated-rewrite': 277,
  'withdraw-for-other-value': 15_518,
  'plain-write-replaces-all': 4990,
  'confirm-before-ack': 1122,
  'keep-stamp-of-origin': 1_005_859,
  'plain-write-once': firstUpgradedSeed,
  'outranked-is-uncertain': firstUpgradedSeed,
  'excuse-late-rewrites': 855,
}

/** A history that has a violation without the rule, and none with it. */
export function biteConditions(rule: ConditionRule): ConditionFinding | undefined {
  const found = searchConditions(firstSeeds[rule] ?? 1, 200_000, rule)
  return found && runHistory(found.seed)[1] === undefined ? found : undefined
}
