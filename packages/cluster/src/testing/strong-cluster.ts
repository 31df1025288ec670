import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { isValidNextReplicaSet, type PartitionConfig, type PartitionConfigs } from '../port/partition-config.js'
import { storeErrorCode, storeErrorOf } from '../store/store-error.js'
import type { StrongConfig } from '../strong/journal/strong-deps.js'
import { readStrong, writeStrong } from '../strong/journal/strong-format.js'
import type { StrongMessage } from '../strong/journal/strong-message.js'
import { StrongNode } from '../strong/journal/strong-node.js'
import { ByteReader } from '../wire/byte-reader.js'
import { ByteWriter } from '../wire/byte-writer.js'
import { CheckedPartition, Violation, wasDamaged } from './checked-partition.js'
import { expectNothingHeld } from './held-check.js'
import { ModelJournalStorage, ModelStrongStore } from './model-journal.js'

/** The modules under test: the real ones, or copies with a deliberate bug. */
export interface StrongModules {
  readonly StrongNode: typeof StrongNode
  readonly isValidNextReplicaSet: typeof isValidNextReplicaSet
}

const realModules: StrongModules = { StrongNode, isValidNextReplicaSet }

export interface StrongClusterOptions {
  readonly modules?: StrongModules | undefined
  readonly config: StrongConfig
  /** Whether members keep a backlog. Without one, a replica that needs trimmed entries gets a snapshot. */
  readonly hasBacklog?: boolean | undefined
  /** The speed of each member's clock, as a multiple of real time. */
  readonly rates: readonly number[]
  /** Offset between the wall clocks of consecutive members. */
  readonly clockSkewMs?: number
  /** The replicas of each partition. The first replica leads. */
  readonly owners: readonly (readonly MemberNumber[])[]
}

export interface Member {
  readonly number: MemberNumber
  readonly storage: ModelJournalStorage
  readonly store: ModelStrongStore
  readonly rate: number
  boot: number
  startedAtMs: number
  node: StrongNode
  /** The member is paused until this time: it neither runs nor receives messages. */
  pausedUntilMs: number
  /** How far the member's wall clock is set back. Negative if the clock is ahead. */
  clockSetBackMs: number
  /** The member's copy of the topology, by partition. It survives restarts. */
  readonly knownConfigs: Map<
    number,
    { readonly partitionConfigs: PartitionConfigs; readonly learners: readonly MemberNumber[] }
  >
}

/**
 * Base class for protocol tests of strong partitions: a few `StrongNode`s with in-memory disks and virtual clocks. A
 * `CheckedPartition` per partition stands in for the cluster topology, and checks every reply and applied entry.
 *
 * Subclasses supply the network: `StrongHistory` for scripted steps, and `StrongWorld` for random faults.
 */
export abstract class StrongCluster {
  readonly members: Member[] = []
  readonly config: StrongConfig
  readonly partitions: readonly CheckedPartition[]
  /** The partition that test steps currently act on. */
  partition: CheckedPartition
  operations = 0
  nowMs = 0
  readonly #modules: StrongModules
  readonly #clockSkewMs: number
  readonly #hasBacklog: boolean
  /** Members that the others consider dead. `givenUp` has the members that an operator has given up as lost. */
  readonly dead: Set<MemberNumber> = new Set()
  readonly givenUp: Set<MemberNumber> = new Set()

  constructor({ modules = realModules, config, hasBacklog, rates, owners, clockSkewMs = 0 }: StrongClusterOptions) {
    this.#modules = modules
    this.#hasBacklog = hasBacklog === true
    this.config = { ...config, blockBytesMax: 0 }
    this.#clockSkewMs = clockSkewMs
    this.partitions = owners.map((each, i) => new CheckedPartition(i + 1, each, modules))
    this.partition = this.partitions[0]!
    for (const [i, rate] of rates.entries()) {
      const storage = new ModelJournalStorage()
      const store = new ModelStrongStore(storage)
      store.onApply = (partition, number, entry) => this.#of(partition).checkApplied(i + 1, number, entry)
      const clock = { rate, boot: 0, startedAtMs: 0, pausedUntilMs: 0, clockSetBackMs: 0 }
      const member = { number: i + 1, storage, store, ...clock, knownConfigs: new Map() }
      this.members.push(member as unknown as Member)
      this.start(this.members.at(-1)!)
    }
  }

  get partitionConfigs(): readonly PartitionConfig[] {
    return this.partition.partitionConfigs
  }

  get answered(): number {
    return this.partitions.reduce((sum, { answered }) => sum + answered, 0)
  }

  #of(partition: number): CheckedPartition {
    return this.partitions[partition - 1]!
  }

  protected abstract send(from: MemberNumber, to: MemberNumber, messages: readonly StrongMessage[]): void

  member(number: MemberNumber): Member {
    return this.members[number - 1]!
  }

  clock({ number, rate, startedAtMs, clockSetBackMs }: Member): Now {
    return {
      monotonicMs: (this.nowMs - startedAtMs) * rate,
      wallMs: 1_800_000_000_000 + number * this.#clockSkewMs + this.nowMs * rate - clockSetBackMs,
    }
  }

  /** Starts the member's process, crashing any running one first. The monotonic clock restarts at 0. */
  start(member: Member): void {
    member.boot++
    member.startedAtMs = this.nowMs
    const { number, storage, store, boot } = member
    storage.crashProcess()
    store.crashProcess()
    member.node = new this.#modules.StrongNode({
      self: number,
      boot,
      config: this.config,
      storage,
      store,
      now: this.clock(member),
      isGone: () => false,
      backlog: this.#hasBacklog ? storage.backlog : undefined,
      membership: {
        isDead: (other) => this.dead.has(other),
        isGivenUp: (other) => this.givenUp.has(other),
        awaitedIn: (partition) =>
          this.#of(partition)
            .partitionConfigs.at(-1)!
            .owners.filter((other) => other !== number && !this.givenUp.has(other)),
      },
      terms: new Map(
        this.partitions.map(({ number: partition, partitionConfigs }) => [partition, partitionConfigs.at(-1)!.term]),
      ),
      sink: {
        send: (to, messages) => this.send(number, to, messages.map(throughWire)),
        answer: (id, answer) => this.#of(id % 4).onAnswer(id, answer),
        settled: (partition, term) => this.#of(partition).settle(term),
        unfit: (partition, term, better) => this.#of(partition).replaceUnfit(term, better),
        storageFailed: () => {},
        damaged: () => {},
        healed: () => {},
        hasLost: (partition, why) => this.#of(partition).onKnownLoss(this.members, why),
        mayHaveLost: (partition, end) => {
          const isDamaged = this.members.some(wasDamaged)
          if (this.config.durability === 'machine' && !isDamaged)
            throw new Violation('nothing is lost where everything is synced')
          this.#of(partition).onLoss(this.members, number, end)
        },
      },
    })
    for (const partition of this.partitions) partition.forget((id) => (id >> 2) % 8 === number)
    for (const [partition, { partitionConfigs, learners }] of member.knownConfigs)
      member.node.adopt(partition, partitionConfigs, learners, this.clock(member))
  }

  /** Lets leaders send blocks. Until then, all entries take the general path, in appends. */
  enableBlocks(): void {
    Object.assign(this.config, { blockBytesMax: undefined })
  }

  /**
   * Simulates a power loss. The arguments are the fractions of unsynced journal and store writes that survive, from 0
   * to 1.
   */
  loseUnsynced({ storage, store }: Member, keptOfJournal: number, keptOfStore: number): void {
    storage.crash(keptOfJournal)
    store.crash(keptOfStore)
  }

  /**
   * Calls `step` until no member holds a command, lock, transfer or budget. Throws if one still does after `ms`. `step`
   * must advance the time of a healthy cluster, without client operations.
   */
  expectNothingHeld(ms: number, step: () => void): void {
    expectNothingHeld(
      this.members.map(({ node }) => node),
      this,
      ms,
      step,
    )
  }

  // Delivery of topology changes to members

  /** Gives the member the topology as it was when the current partition had `count` configurations. */
  syncTopology(member: Member, count = this.partitionConfigs.length): void {
    const partitionConfigs = this.partitionConfigs.slice(0, count)
    const settled = partitionConfigs.findLastIndex(
      (partitionConfig, i) => partitionConfig.settled && i < partitionConfigs.length - 1,
    )
    const { number, learners } = this.partition
    const known = { partitionConfigs: partitionConfigs.slice(Math.max(settled, 0)), learners }
    member.knownConfigs.set(number, known)
    member.node.adopt(number, known.partitionConfigs, learners, this.clock(member))
  }

  // Simulated client operations

  /**
   * Runs a client operation at the member: it reads the key and, if `write` is set, writes a unique value. `path`
   * selects a fast path on which the node tries to reply immediately.
   */
  operate(member: Member, key: string, write: boolean, path?: 'readNow' | 'endNow'): void {
    const { partition } = this
    const id = (++this.operations * 8 + member.number) * 4 + partition.number
    const value = write ? `${key}${id}` : undefined
    const now = this.clock(member)
    const bytes = partition.keyOf(key)
    const atOnce = path === 'readNow' && !write && member.node.readNow(partition.number, bytes, 0, bytes.length, now)
    const view = atOnce || member.node.begin(partition.number, now)
    if (view === undefined) return
    if (storeErrorOf(() => view.getEntry(bytes)) !== undefined) {
      const isOnlyCopy = [...member.knownConfigs.values()].some(({ partitionConfigs }) =>
        partitionConfigs.some(({ owners }) => owners.length === 1),
      )
      if (!member.node.isHealing && !isOnlyCopy)
        throw new Violation('damage reaches a client, although others own the record')
      if (!atOnce) member.node.abort()
      return
    }
    const found = view.getEntry(bytes)
    const deadlineMs = now.monotonicMs + 300
    const isLate = () => this.clock(member).monotonicMs >= deadlineMs
    partition.began(id, key, value, Buffer.from(found?.value ?? '').toString(), isLate)
    if (value !== undefined) view.putSync(bytes, Buffer.from(value))
    if (atOnce || (path === 'endNow' && member.node.endNow())) {
      partition.onAnswer(id, 'ok')
      return
    }
    try {
      member.node.end(id, deadlineMs)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      partition.onAnswer(id, 'elsewhere')
    }
  }
}

/** Encodes and decodes a message, so that the receiver gets what the wire format preserves. */
export function throughWire(message: StrongMessage): StrongMessage {
  const writer = new ByteWriter(256)
  writeStrong(writer, message)
  const reader = new ByteReader()
  reader.reset(writer.copy())
  const received = readStrong(reader)
  reader.expectEnd()
  return received
}
