import { SeededRandom } from '@caskade/engine/testing'
import type { MemberNumber } from '../port/identity.js'
import { majorityOf } from '../port/partition-config.js'
import type { StrongMessage } from '../strong/journal/strong-message.js'
import { Violation } from './checked-partition.js'
import { type Member, StrongCluster, type StrongModules } from './strong-cluster.js'

export interface StrongWorldOptions {
  readonly seed: number
  readonly modules?: StrongModules
  readonly hasBlocks?: boolean
  /** Whether there is more corruption to repair, and members keep backlogs. */
  readonly hasRepairs?: boolean
  /** Whether checkpoints trim all entries that no replica needs, and stores throttle their writers. Needs `hasRepairs`. */
  readonly isSmall?: boolean
}

interface InFlight {
  readonly from: MemberNumber
  readonly to: MemberNumber
  readonly messages: readonly StrongMessage[]
  readonly atMs: number
}

const keys = ['a', 'b']

/** The kinds of random step, with their relative frequencies. */
const usualWeights = {
  write: 20,
  tell: 30,
  appoint: 5,
  restart: 2,
  lose: 2,
  damage: 1,
  pause: 2,
  cut: 3,
  sync: 3,
  fill: 1,
  time: 3,
}
/**
 * The kinds of store and journal faults. A kind that is listed twice is twice as likely. Faults are drawn from a
 * separate random generator.
 */
const storeFaults = ['rot', 'rot', 'entry', 'entry', 'scrub', 'repair', 'tail', 'tail'] as const
const kinds = Object.keys(usualWeights) as (keyof typeof usualWeights)[]

/**
 * A test cluster driven by random faults. The network drops, duplicates, delays and reorders messages. Processes crash,
 * restart and pause, machines lose unsynced data, clocks drift, and disks fill up or become corrupt. The topology
 * changes leaders and replicas at any time.
 */
export class StrongWorld extends StrongCluster {
  readonly random: SeededRandom
  readonly #net: InFlight[] = []
  #lossPercent: number
  #delayMaxMs: number
  readonly #changes: boolean
  readonly #weights = { ...usualWeights }
  readonly #weightSum: number
  readonly #syncChance: number
  /** Links on which messages are lost, as `from * 10 + to`. */
  readonly #cutLinks = new Set<number>()
  /** The member that receives no topology updates, or 0 for none. */
  #withoutTopology: MemberNumber = 0
  readonly #repeatPercent: number
  /** The member that will crash after receiving its next message, before its event loop turn ends, or 0 for none. */
  #crashingMember: MemberNumber = 0
  /** Whether clients have stopped reading. */
  #isQuiet = false
  readonly #storeRandom: SeededRandom
  readonly #storeFaultChance: number
  /** Whether an offline repair marks whole replicas as `damaged`, as in journals before version 3. */
  readonly #hasOldMarks: boolean
  /** The chance that a store is throttled in a given millisecond. */
  #throttleChance: number

  constructor({ seed, modules, hasBlocks, hasRepairs, isSmall }: StrongWorldOptions) {
    const random = new SeededRandom(seed)
    const rates = Array.from({ length: 1 + random.below(5) }, () => random.pick([0.9, 1, 1.1]))
    const members = rates.map((_, i) => i + 1)
    const owners = Array.from({ length: random.pick([1, 1, 2]) }, () => {
      const first = random.below(rates.length)
      return [...members.slice(first), ...members.slice(0, first)].slice(0, 1 + random.below(rates.length))
    })
    const config = {
      leaseMs: 100,
      clockDrift: 0.1,
      durability: random.chance(0.3) ? ('machine' as const) : ('process' as const),
      retryMs: 20,
      chunkRetryMs: 20,
      passBytesPerSecond: Number.POSITIVE_INFINITY,
      messageBytes: random.chance(0.5) ? 100 : 1 << 20,
      keptBytes: random.pick([0, 2, 1000]),
      checkpointBytes: random.pick([0, 5, 1000]),
      pendingBytesMax: 1 << 20,
      waitingBytesMax: 512 << 20,
      scannedPerTurn: random.pick([1, 1000]),
      ...(isSmall && { keptBytes: 1000, checkpointBytes: 5, earlyTrim: { bytesMin: 1, liveShare: 0 } }),
    }
    super({ modules, config, hasBacklog: hasRepairs, rates, owners, clockSkewMs: random.pick([0, 0, 1000]) })
    this.random = random
    for (const { storage } of this.members) storage.syncsImmediately = random.chance(0.5)
    this.#changes = random.chance(0.6)
    for (const kind of kinds) this.#weights[kind] *= random.pick([0, 1, 1, 5])
    if (random.chance(0.5)) this.#weights.lose = 0
    if (random.chance(0.7)) this.#weights.damage = 0
    if (random.chance(0.7)) this.#weights.fill = 0
    this.#repeatPercent = random.pick([1, 40])
    this.#syncChance = random.pick([0.2, 0.02])
    this.#weights.write += 10
    this.#weights.tell += 10
    this.#weightSum = kinds.reduce((sum, kind) => sum + this.#weights[kind], 0)
    this.#lossPercent = random.chance(0.5) ? 0 : random.below(30)
    this.#delayMaxMs = random.pick([2, 20, 200])
    this.#storeRandom = new SeededRandom(seed ^ 0x5ca1ab1e)
    this.#storeFaultChance = this.#storeRandom.pick(hasRepairs ? [0, 0.02, 0.05, 0.2] : [0, 0, 0.01, 0.05])
    this.#hasOldMarks = this.#storeRandom.chance(0.7) && !hasRepairs
    this.#throttleChance = isSmall ? this.#storeRandom.pick([0, 0.5, 0.95]) : 0
    if (hasBlocks) this.enableBlocks()
    if (hasRepairs)
      for (const { storage } of this.members) storage.backlog.bytesMax = this.#storeRandom.pick([0, 10, 1000, 1000])
    for (const member of this.members) this.#syncTopology(member)
  }

  // The simulated network, which drops, duplicates and delays messages

  protected send(from: MemberNumber, to: MemberNumber, messages: readonly StrongMessage[]): void {
    const { random } = this
    if (this.#net.length > 10_000) throw new Violation('the nodes flood the network')
    for (let copies = random.below(100) < this.#repeatPercent ? 2 : 1; copies > 0; copies--) {
      if (random.below(100) < this.#lossPercent) continue
      if (this.#cutLinks.has(from * 10 + to)) continue
      this.#net.push({ from, to, messages, atMs: this.nowMs + 1 + random.below(this.#delayMaxMs) })
    }
  }

  // Random leader and replica changes, and their delivery to members

  /** Appoints a random leader, and may also change the replicas and learners. */
  #appoint(): void {
    const { random } = this
    let next = this.partitionConfigs.at(-1)!.owners
    if (this.#changes && random.chance(0.6)) {
      for (let changes = random.chance(0.2) ? 2 : 1; changes > 0; changes--) {
        const one = 1 + random.below(this.members.length)
        next = next.includes(one) ? next.filter((member) => member !== one) : [...next, one]
      }
    }
    if (next.length > 0) this.partition.addConfig(random.pick(next), next)
    this.partition.learners = random.chance(0.3) ? [random.pick(this.#numbers)] : []
  }

  /** Simulates a failover. The old leader may be isolated, and unaware of its successor. */
  #failOver(): void {
    const { random } = this
    const { leader } = this.partitionConfigs.at(-1)!
    this.#appoint()
    const successor = this.member(this.partitionConfigs.at(-1)!.leader)
    const other = random.pick(this.members)
    if (random.chance(0.7)) this.#isolate(leader, random.chance(0.5) ? [successor.number] : this.#numbers)
    if (random.chance(0.3)) this.#restart(other)
    if (random.chance(0.2)) return
    this.#syncTopology(successor)
    // Clients keep using both the old and the new leader.
    for (let times = random.below(20); times > 0; times--) {
      this.run(random.below(10))
      this.#operate(successor, true)
      this.#operate(this.member(leader), random.chance(0.2))
      if (random.chance(0.05)) this.#restart(other)
      if (random.chance(0.05) && this.#weights.lose > 0) this.#losePower(other)
      if (random.chance(0.05)) this.#syncTopology(other)
      if (random.chance(0.05)) this.#appoint()
    }
  }

  get #numbers(): MemberNumber[] {
    return this.members.map(({ number }) => number)
  }

  /** Stops the member's topology updates, and cuts its links to `others` in one direction or both. */
  #isolate(member: MemberNumber, others: readonly MemberNumber[]): void {
    this.#withoutTopology = member
    const direction = this.random.below(3)
    for (const other of others) {
      if (direction !== 0) this.#cutLinks.add(member * 10 + other)
      if (direction !== 1) this.#cutLinks.add(other * 10 + member)
    }
  }

  #reconnect(): void {
    this.#withoutTopology = 0
    this.#cutLinks.clear()
  }

  /** Gives the member the topology of all partitions, except for the newest `late` configurations. */
  #syncTopology(member: Member, late = 0): void {
    if (member.number === this.#withoutTopology) return
    this.#inEach(() => this.syncTopology(member, Math.max(this.partitionConfigs.length - late, 1)))
  }

  #inEach(step: () => void): void {
    const { partition } = this
    for (this.partition of this.partitions) step()
    this.partition = partition
  }

  #operate(member: Member, write: boolean): void {
    const paths = [undefined, 'readNow', undefined, 'endNow'] as const
    this.operate(member, this.random.pick(keys), write, paths[this.operations % paths.length])
  }

  // Restarts, power losses and the passing of virtual time

  #restart(member: Member): void {
    this.#crashingMember = 0
    // Free the disk, because a real node waits for free space before it starts.
    member.storage.isFull = false
    // Sometimes give the restarted node a topology that is `late` configurations old, which may be older than the one
    // it knew before.
    const late = this.random.chance(0.3) ? this.random.below(4) : 0
    if (late > 0 && member.number !== this.#withoutTopology) member.knownConfigs.clear()
    this.start(member)
    this.#syncTopology(member, late)
  }

  /** Simulates a power loss and restart, which may also set the member's clock back. */
  #losePower(member: Member): void {
    this.loseUnsynced(member, this.random.next(), this.random.next())
    if (this.random.chance(0.3)) member.clockSetBackMs += this.random.below(1000)
    this.#restart(member)
  }

  /** Advances time by `ms` milliseconds. Each node that is not paused gets one event loop turn per millisecond. */
  run(ms = 1): void {
    for (const end = this.nowMs + ms; this.nowMs < end;) {
      this.nowMs++
      const due = this.#net.filter(({ atMs }) => atMs <= this.nowMs)
      this.#net.splice(0, this.#net.length, ...this.#net.filter(({ atMs }) => atMs > this.nowMs))
      for (const message of due) {
        const member = this.member(message.to)
        if (member.pausedUntilMs > this.nowMs) this.#net.push({ ...message, atMs: member.pausedUntilMs })
        else {
          member.node.receive(message.from, message.messages, this.clock(member))
          if (member.number === this.#crashingMember) this.#restart(member)
        }
      }
      for (const member of this.members) {
        if (member.pausedUntilMs > this.nowMs) continue
        // Try reads at every node, because any node that believes it is the leader may serve them.
        if (!this.#isQuiet && this.random.chance(0.2)) this.#inEach(() => this.#operate(member, false))
        if (!member.storage.syncsImmediately && this.random.chance(this.#syncChance)) member.storage.completeSync()
        if (!member.storage.syncsImmediately && this.random.chance(this.#syncChance)) member.store.completeSync()
        if (this.#throttleChance > 0)
          member.store.throttledFrom = member.store.ticket + Number(!this.#storeRandom.chance(this.#throttleChance))
        member.node.tick(this.clock(member))
      }
    }
  }

  /** Performs one random step, such as a write, a fault or a topology change. */
  step(): void {
    const { random } = this
    this.partition = random.pick(this.partitions)
    const member = random.pick(this.members)
    let at = random.below(this.#weightSum)
    const kind = kinds.find((each) => {
      at -= this.#weights[each]
      return at < 0
    })!
    if (kind === 'write') this.#operate(this.member(this.partitionConfigs.at(-1)!.leader), true)
    else if (kind === 'tell') this.#syncTopology(member)
    else if (kind === 'appoint') this.#failOver()
    else if (kind === 'restart') {
      if (random.chance(0.5)) this.#restart(member)
      else this.#crashingMember = member.number
    } else if (kind === 'lose') this.#losePower(member)
    else if (kind === 'damage') {
      if (random.chance(0.5)) this.loseUnsynced(member, random.next(), random.next())
      member.storage.damage(random.next(), 1 + random.below(30))
      this.#restart(member)
    } else if (kind === 'pause') member.pausedUntilMs = this.nowMs + random.below(3 * this.config.leaseMs)
    else if (kind === 'cut') {
      this.#reconnect()
      if (random.chance(0.3)) this.#isolate(member.number, this.#numbers)
    } else if (kind === 'sync') member.store.sync()
    else if (kind === 'fill') member.storage.isFull = !member.storage.isFull
    else this.run(random.below(2 * this.config.leaseMs))
    if (this.#storeRandom.chance(this.#storeFaultChance)) this.#injectStoreFault()
    this.run(random.below(3))
  }

  #injectStoreFault(): void {
    const random = this.#storeRandom
    const member = random.pick(this.members)
    const kind = random.pick(storeFaults)
    if (kind === 'rot') {
      const at = random.next()
      member.store.corrupt(at)
      const hasRecords = Object.keys(member.store.contents(this.partition.number)).length > 0
      if (hasRecords && at > 0.5) member.store.corruptKey(this.partition.keyOf('deleted'))
    } else if (kind === 'entry') member.storage.corrupt(random.next())
    else if (kind === 'scrub') member.store.scrub()
    else {
      if (kind === 'repair') member.store.repair(this.#hasOldMarks)
      else member.store.loseTail(random.next())
      this.#restart(member)
    }
  }

  /**
   * Ends all faults, and checks that writes are soon acknowledged again. Then forces a failover, and checks again that
   * writes are acknowledged. In that failover, the old leader still reaches other replicas, but gets no topology
   * updates and cannot reach its successor. Finally, checks that the nodes release all that they hold.
   */
  heal(): void {
    for (const { storage } of this.members) storage.isFull = false
    this.#throttleChance = 0
    for (const { store } of this.members) store.throttledFrom = Number.POSITIVE_INFINITY
    this.#lossPercent = 0
    this.#delayMaxMs = 2
    this.#reconnect()
    this.#crashingMember = 0
    for (const member of this.members) member.pausedUntilMs = 0
    for (const { storage, store } of this.members) {
      storage.syncsImmediately = true
      // Complete any sync that was in flight.
      store.completeSync()
    }
    // Make each node detect all its remaining corruption. If it cannot repair itself online, for example because it is
    // the sole replica, repair it offline and restart it.
    for (const member of this.members.filter(({ store }) => store.wasDamaged)) {
      member.store.scrub()
      if (member.node.isHealing) continue
      member.store.repair()
      this.#restart(member)
    }
    this.run(3 * this.config.leaseMs)
    this.#inEach(() => this.#healPartition())
    this.#reconnect()
    this.#isQuiet = true
    this.expectNothingHeld(30 * this.config.leaseMs, () => {
      for (const member of this.members) this.#syncTopology(member)
      this.run(this.config.leaseMs / 10)
      this.#inEach(() => this.#reappointIfAbandoned())
    })
  }

  #healPartition(): void {
    this.#reconnect()
    const { owners } = this.partitionConfigs.at(-1)!
    this.partition.addConfig(this.random.pick(owners), owners)
    this.#expectProgress('everything works again')
    const last = this.partitionConfigs.at(-1)!
    this.#expectReads(last.leader)
    // Wait for online repairs to finish. `#expectReads` has restarted nodes, and a restarted node may have found its
    // journal corrupt and begun a repair.
    for (let ms = 0; ms < 500 && this.members.some(({ node }) => node.damagedPartitions > 0); ms++) this.run()
    const caughtUp = last.owners.filter((replica) => this.partition.isCaughtUp(this.member(replica)))
    if (caughtUp.length < majorityOf(last.owners))
      throw new Violation('a majority of the owners did not apply all entries')
    this.#expectSameRecords(caughtUp)
    if (last.owners.length < 3) return
    const successor = last.owners.find((replica) => replica !== last.leader)!
    this.#withoutTopology = last.leader
    this.#cutLinks.add(last.leader * 10 + successor).add(successor * 10 + last.leader)
    this.partition.addConfig(successor, last.owners)
    this.#expectProgress('a majority of the owners works')
  }

  /** Checks that replicas which have applied the same entries have the same records. */
  #expectSameRecords(owners: readonly MemberNumber[]): void {
    const { number } = this.partition
    const records = new Map<number, string>()
    for (const replica of owners) {
      const { node, store } = this.member(replica)
      const { applied } = node.status(number)!
      const own = JSON.stringify(store.contents(number))
      const others = records.get(applied) ?? own
      if (own !== others)
        throw new Violation(`after entry ${applied}, member ${replica} has ${own}, another one ${others}`)
      records.set(applied, own)
    }
  }

  /** Checks that the leader serves reads after the other nodes have restarted, without any write in between. */
  #expectReads(leader: MemberNumber): void {
    for (const member of this.members) {
      if (member.number === leader) continue
      this.start(member)
      this.#syncTopology(member)
      this.run(this.config.leaseMs * 1.5)
    }
    const { answered } = this
    for (let i = 0; i < 10; i++) {
      this.operate(this.member(leader), 'a', false)
      this.run()
    }
    if (this.answered - answered < 10) throw new Violation('everything works again, but reads are not answered')
  }

  /** Appoints the leader again in a new term if it has stopped leading in its own, as after a restart. */
  #reappointIfAbandoned(): void {
    const { leader, term, owners } = this.partitionConfigs.at(-1)!
    if (this.member(leader).node.hasAbandonedTerm(this.partition.number, term)) this.partition.addConfig(leader, owners)
  }

  #expectProgress(state: string): void {
    const answered = this.answered
    // Allow extra time, because a new replica may first need a snapshot of many chunks.
    for (let i = 0; i < 60 || (i < 600 && this.answered - answered < 10); i++) {
      for (const member of this.members) this.#syncTopology(member)
      this.run(this.config.leaseMs / 10)
      // The leader may detect earlier corruption only now.
      if (this.member(this.partitionConfigs.at(-1)!.leader).storage.wasDamaged) this.#reappointIfAbandoned()
      this.#operate(this.member(this.partitionConfigs.at(-1)!.leader), true)
    }
    this.run(this.config.leaseMs / 2)
    const count = this.answered - answered
    if (count < 10) throw new Violation(`${state}, but only ${count} writes were answered`)
  }
}

/** Runs one random fault scenario on strong partitions. Throws a `Violation` if a guarantee is broken. */
export function runStrongHistory(options: StrongWorldOptions, steps = 300): StrongWorld {
  const world = new StrongWorld(options)
  for (let i = 0; i < steps; i++) world.step()
  world.heal()
  return world
}
