import { SeededRandom } from '@caskade/engine/testing'
import { Violation } from './checked-partition.js'
import { healedKeys } from './healing-history.js'
import { RepairHistory } from './repair-bugs.js'
import type { StrongModules } from './strong-cluster.js'
import { StrongHistory } from './strong-history.js'

/* Random test scenarios with two or more faults of one kind. Each throws a `Violation` if a guarantee is broken. */

const replicasOf = (count: number) => ({
  rates: new Array<number>(count).fill(1),
  owners: Array.from({ length: count }, (_, i) => i + 1),
})

/**
 * Makes the clocks jump ahead twice while fsyncs are slow. Then all machines lose power, and restart with correct
 * clocks.
 */
export function runClockJumps(seed: number, modules?: StrongModules): void {
  const random = new SeededRandom(seed)
  const { rates, owners } = replicasOf(random.pick([1, 3, 5]))
  const history = new StrongHistory({ modules, rates, owners })
  if (random.chance(0.5)) history.enableBlocks()
  const { members } = history
  for (let round = 0; round < 5; round++) {
    const { leader } = history.partitionConfigs.at(-1)!
    for (const { storage } of members) storage.syncsImmediately = false
    for (let jump = 0; jump < 2; jump++) {
      // Make the clock jump larger in each round. The partition's timestamps never go back, so a jump must exceed the
      // previous round's jump to advance them.
      const byMs = random.pick([6000, 60_000]) * 4 ** round
      for (const member of members) member.clockSetBackMs -= byMs
      for (let writes = 1 + random.below(2); writes > 0; writes--) {
        history.write(leader)
        history.work(random.below(4), owners)
      }
    }
    for (const { storage } of members) if (random.chance(0.8)) storage.completeSync()
    history.work(random.below(6), owners)
    for (const member of members) {
      member.clockSetBackMs = 0
      history.restartMachine(member.number, 0)
      member.storage.syncsImmediately = true
    }
    history.appoint(random.pick(owners))
    expectWritable(history)
  }
}

function expectWritable(history: StrongHistory): void {
  const { answered, members } = history
  const numbers = members.map(({ number }) => number)
  for (let ms = 0; history.answered === answered; ms += 10) {
    if (ms > 2000) throw new Violation('no write is acknowledged')
    for (const member of members) history.syncTopology(member)
    history.write(history.partitionConfigs.at(-1)!.leader)
    history.work(10, numbers)
  }
}

/**
 * Corrupts table blocks with overlapping key ranges on several replicas, also while earlier damage is being repaired.
 * Each key has one replica on which it is never damaged, so nothing may be lost.
 */
export function runOverlappingDamage(seed: number, modules?: StrongModules): void {
  const random = new SeededRandom(seed)
  const { rates, owners } = replicasOf(random.pick([3, 3, 5]))
  const history = new RepairHistory({ modules, rates, owners, scannedPerTurn: random.pick([4, 1000]) })
  if (random.chance(0.5)) history.enableBlocks()
  const holders = Array.from({ length: healedKeys.length / 10 }, () => random.pick(owners))
  const intactAt = healedKeys.map((_, i) => holders[Math.floor(i / 10)]!)

  const damageAround = (member: number, index: number): void => {
    if (intactAt[index] === member) return
    let [first, last] = [index, index]
    for (let more = random.below(20); more > 0 && (intactAt[first - 1] ?? member) !== member; more--) first--
    for (let more = random.below(20); more > 0 && (intactAt[last + 1] ?? member) !== member; more--) last++
    const keys = healedKeys.slice(first, last + 1).flatMap((key) => [key, `${key}-deleted`])
    history.member(member).store.corruptBlock(keys.map((key) => history.partition.keyOf(key)))
    history.damage(member)
  }

  for (let round = 0; round < 4; round++) {
    // Each run of 10 keys has one replica on which it stays intact. Corrupt the keys around the borders between runs,
    // so that repairing one corrupt range can need records from two replicas.
    const borders = Array.from({ length: 1 + random.below(4) }, () => 10 * random.between(1, holders.length))
    for (const index of [...borders, borders[0]!])
      for (const member of random.shuffled(owners))
        if (random.chance(0.8)) damageAround(member, intactAt[index] === member ? index - 1 : index)
    for (let steps = random.below(30); steps > 0; steps--) {
      history.write(history.leader, random.pick(healedKeys))
      history.run(1 + random.below(10))
      if (random.chance(0.03)) history.appoint(random.pick(owners))
    }
  }
  history.run(500)
  history.finish()
}

/**
 * Takes a minority of the replicas down, one after another. The other replicas keep a backlog on disk: the log entries
 * that the absent ones have missed. The test puts gaps into these backlogs, by corrupting a chunk in the middle or by
 * retaining nothing for a while. All replicas must still end with the same records.
 */
export function runBacklogGaps(seed: number, modules?: StrongModules): void {
  const random = new SeededRandom(seed)
  const { rates, owners } = replicasOf(random.pick([3, 3, 5]))
  const history = new RepairHistory({
    modules,
    rates,
    owners,
    messageBytes: random.pick([500, 2000]),
    scannedPerTurn: 1000,
  })
  if (random.chance(0.5)) history.enableBlocks()
  const absent = owners.slice(-(owners.length >> 1))
  const present = owners.filter((member) => !absent.includes(member))
  const write = (count: number): void => {
    for (let i = 0; i < count; i++) {
      history.write(history.leader, random.pick(healedKeys))
      history.run(3)
    }
  }
  for (const member of absent) {
    history.dead.add(member)
    write(40 + random.below(40))
  }
  if (random.chance(0.3)) {
    for (const member of absent) history.givenUp.add(member)
    write(40)
    history.givenUp.clear()
  }
  write(40)
  history.run(200)
  for (const number of present) {
    const member = history.member(number)
    for (let gaps = random.pick([0, 1, 1, 2]); gaps > 0; gaps--)
      member.storage.backlog.damage(0.1 + 0.8 * random.next())
    if (random.chance(0.5)) history.start(member)
  }
  if (random.chance(0.3)) history.appoint(random.pick(present))
  for (const member of random.shuffled(absent)) {
    write(random.below(40))
    history.dead.delete(member)
  }
  history.finish()
  if (history.members.some(({ node }) => node.backlog.bytes > 0)) throw new Violation('a backlog is not released')
}
