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
  /** One for each member: how fast its clock runs. */
  readonly rates?: readonly number[]
  readonly owners?: readonly MemberNumber[]
  /** Of a second partition, which begins without a leader. */
  readonly secondReplicas?: readonly MemberNumber[]
}

/**
 * A history in exact steps. It begins when member 1 leads. A message arrives only in a step: between members that work
 * together, or if `deliver` names it, late or again.
 */
export class StrongHistory extends StrongCluster {
  readonly #sent: SentMessage[] = []

  constructor({
    modules,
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
      scannedPerTurn: 1000,
    } as const
    const replicaSets = secondReplicas === undefined ? [owners] : [owners, secondReplicas]
    super({ modules, rates, owners: replicaSets, config: { ...usual, ...config } })
    for (const member of this.members) this.syncTopology(member)
    this.work(150, owners)
  }

  protected send(from: MemberNumber, to: MemberNumber, messages: readonly StrongMessage[]): void {
    for (const message of messages) this.#sent.push({ from, to, message })
  }

  /** The topology names a leader, which reads the new row. */
  appoint(leader: MemberNumber, owners = this.partitionConfigs.at(-1)!.owners): void {
    this.partition.addConfig(leader, owners)
    this.syncTopology(this.member(leader))
  }

  write(leader: MemberNumber, key = 'a'): void {
    this.operate(this.member(leader), key, true)
  }

  read(leader: MemberNumber): void {
    this.operate(this.member(leader), 'a', false)
  }

  /** The machine goes down. Of what is not synced, these parts remain, from 0 to 1. */
  restartMachine(number: MemberNumber, keptOfJournal: number, keptOfStore = keptOfJournal): void {
    const member = this.member(number)
    this.loseUnsynced(member, keptOfJournal, keptOfStore)
    this.start(member)
  }

  turn(number: MemberNumber): void {
    const member = this.member(number)
    member.node.tick(this.clock(member))
  }

  /** A message between these members takes a millisecond, unless it is `lost`. */
  work(ms: number, members: readonly MemberNumber[], lost: Filter = () => false): void {
    for (let i = 0; i < ms; i++) {
      this.nowMs++
      const start = this.#sent.length
      for (const member of members) this.turn(member)
      for (const sent of this.#sent.slice(start))
        if (members.includes(sent.to) && !lost(sent.message, sent.to)) this.#receive(sent)
    }
  }

  /** Delivers the newest message of this kind that fits. */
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

  /** While these members work, clients read at member 1 and write at member 2. */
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
