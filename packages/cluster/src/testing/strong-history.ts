import type { MemberNumber } from '../port/identity.js'
import type { StrongConfig } from '../strong/journal/strong-deps.js'
import type { StrongMessage } from '../strong/journal/strong-message.js'
import { StrongCluster, type StrongModules } from './strong-cluster.js'

interface SentMessage {
  readonly from: MemberNumber
  readonly to: MemberNumber
  readonly message: StrongMessage
}

type Filter = (message: StrongMessage, to: MemberNumber) => boolean

export interface StrongHistoryOptions extends Partial<StrongConfig> {
  readonly modules?: StrongModules | undefined
  readonly hasBacklog?: boolean
  /** The clock rate of each member, where 1 is real time. */
  readonly rates?: readonly number[]
  readonly owners?: readonly MemberNumber[]
  /** The replicas of an optional second partition, which starts without a leader. */
  readonly secondReplicas?: readonly MemberNumber[]
}

/**
 * A test cluster driven by scripted steps, starting with member 1 as leader. A message arrives only when a step says
 * so: `work` passes messages between the listed members, and `deliver` passes one chosen message, possibly late or
 * repeatedly.
 */
export class StrongHistory extends StrongCluster {
  readonly #sent: SentMessage[] = []

  constructor({
    modules,
    hasBacklog,
    rates = [1, 1, 1],
    owners = rates.map((_, i) => i + 1),
    secondReplicas,
    ...config
  }: StrongHistoryOptions = {}) {
    const usual = {
      leaseMs: 100,
      clockDrift: 0.1,
      durability: 'process',
      retryMs: 20,
      chunkRetryMs: 20,
      passBytesPerSecond: Number.POSITIVE_INFINITY,
      messageBytes: 1 << 20,
      keptBytes: 1000,
      checkpointBytes: 1000,
      pendingBytesMax: 1 << 20,
      waitingBytesMax: 512 << 20,
      scannedPerTurn: 1000,
    } as const
    const replicaSets = secondReplicas === undefined ? [owners] : [owners, secondReplicas]
    super({ modules, hasBacklog, rates, owners: replicaSets, config: { ...usual, ...config } })
    for (const member of this.members) this.syncTopology(member)
    this.work(150, owners)
  }

  protected send(from: MemberNumber, to: MemberNumber, messages: readonly StrongMessage[]): void {
    for (const message of messages) this.#sent.push({ from, to, message })
  }

  /** Adds a configuration with this leader. Only the new leader learns of it. */
  appoint(leader: MemberNumber, owners = this.partitionConfigs.at(-1)!.owners): void {
    this.partition.addConfig(leader, owners)
    this.syncTopology(this.member(leader))
  }

  /** Restarts the member with a journal that marks all records as `damaged`, although its entries are intact. */
  startDamaged(number: MemberNumber): void {
    this.member(number).storage.markRecordsDamaged()
    this.start(this.member(number))
  }

  write(leader: MemberNumber, key = 'a'): void {
    this.operate(this.member(leader), key, true)
  }

  read(leader: MemberNumber): void {
    this.operate(this.member(leader), 'a', false)
  }

  /**
   * Simulates a power loss and restart. The arguments are the fractions of unsynced journal and store writes that
   * survive, from 0 to 1.
   */
  restartMachine(number: MemberNumber, keptOfJournal: number, keptOfStore = keptOfJournal): void {
    const member = this.member(number)
    this.loseUnsynced(member, keptOfJournal, keptOfStore)
    this.start(member)
  }

  turn(number: MemberNumber): void {
    const member = this.member(number)
    member.node.tick(this.clock(member))
  }

  /**
   * Runs the given members for `ms` milliseconds. A message between them takes one millisecond, unless `lost` selects
   * it.
   */
  work(ms: number, members: readonly MemberNumber[], lost: Filter = () => false): void {
    for (let i = 0; i < ms; i++) {
      this.nowMs++
      const start = this.#sent.length
      for (const member of members) this.turn(member)
      for (const sent of this.#sent.slice(start))
        if (members.includes(sent.to) && !lost(sent.message, sent.to)) this.#receive(sent)
    }
  }

  /** Delivers the newest sent message of this kind for which `fits` returns true. */
  deliver<Kind extends StrongMessage['kind']>(
    kind: Kind,
    from: MemberNumber,
    to: MemberNumber,
    fits: (message: Extract<StrongMessage, { kind: Kind }>) => boolean = () => true,
  ): void {
    const sent = this.#sent.findLast(({ message, ...each }) => {
      const isOfKind = each.from === from && each.to === to && message.kind === kind
      return isOfKind && fits(message as Extract<StrongMessage, { kind: Kind }>)
    })
    if (sent === undefined) throw new Error(`no such message: ${kind} from ${from} to ${to}`)
    this.#receive(sent)
  }

  /** Runs the given members while clients read at the old leader, member 1, and write at the new leader, member 2. */
  compete(members: readonly MemberNumber[], lost?: Filter): void {
    for (let ms = 0; ms < 250; ms++) {
      this.write(2)
      this.read(1)
      if (!members.includes(1)) this.turn(1)
      this.work(1, members, lost)
    }
  }

  #receive({ from, to, message }: SentMessage): void {
    const member = this.member(to)
    member.node.receive(from, [message], this.clock(member))
  }
}
