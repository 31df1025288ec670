import type { MemberNumber } from '../port/identity.js'
import { activeReplicas, type PartitionConfig } from '../port/partition-config.js'
import type { Entry } from '../strong/journal/entry.js'
import type { CommitOutcome } from '../strong/journal/strong-deps.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import type { Member, StrongModules } from './strong-cluster.js'

/** A broken promise to clients, or of one owner to another. */
export class Violation extends Error {}

export const wasDamaged = ({ storage, store }: Member): boolean => storage.wasDamaged || store.wasDamaged

interface Operation {
  readonly key: string
  /** Present: a write of this value. */
  readonly value: string | undefined
  /** The value that the command has read. */
  readonly reply: string
  /** The newest entry about this key that any client had seen when the operation began. */
  readonly seen: number
  /** Its deadline is over: nobody repeats it. */
  readonly isLate: () => boolean
}

interface CommittedEntry {
  readonly term: number
  readonly time: number
  /** By key. */
  readonly values: ReadonlyMap<string, string>
}

/** A strong partition as the topology and clients see it. All that clients and nodes see must fit together. */
export class CheckedPartition {
  readonly number: number
  partitionConfigs: PartitionConfig[]
  learners: readonly MemberNumber[] = []
  answered = 0
  /** The records of all owners were damaged, and that was reported. Nothing is promised about them any more. */
  #isUncheckable = false
  readonly #isValidNextReplicaSet: StrongModules['isValidNextReplicaSet']
  readonly #open = new Map<number, Operation>()
  /** Leaders of these terms have given up the entries after `end`. A learner may still apply them. */
  readonly #losses: { readonly term: number; readonly end: number }[] = []
  readonly #committed: (CommittedEntry | undefined)[] = []
  /** Of the newest entry that was ever committed, also if it was lost. */
  #time = 0
  /** The newest entry about a key that a client has seen. */
  readonly #seen = new Map<string, number>()
  /** Values of writes that never ran, as clients were told. */
  readonly #refused = new Set<string>()
  /** By node: the last of its writes that was acknowledged. */
  readonly #written = new Map<MemberNumber, number>()
  /** Operations that ran before an earlier one of the same node, which was told to run elsewhere. */
  readonly #overtaking = new Set<number>()

  constructor(number: number, owners: readonly MemberNumber[], { isValidNextReplicaSet }: StrongModules) {
    this.number = number
    this.partitionConfigs = [{ term: 1, leader: owners[0]!, owners, settled: false }]
    this.#isValidNextReplicaSet = isValidNextReplicaSet
  }

  // The topology

  /** The next row, if the owners may change so. */
  addConfig(leader: MemberNumber, owners: readonly MemberNumber[]): void {
    if (!this.#isValidNextReplicaSet(this.partitionConfigs, owners)) return
    this.partitionConfigs = [
      ...this.partitionConfigs,
      { term: this.partitionConfigs.at(-1)!.term + 1, leader, owners, settled: false },
    ]
  }

  settle(term: number): void {
    const last = this.partitionConfigs.at(-1)!
    if (last.term === term) this.partitionConfigs = [...this.partitionConfigs.slice(0, -1), { ...last, settled: true }]
  }

  /** The leader of the last row lacks what another owner has. */
  replaceUnfit(term: number, better: MemberNumber): void {
    if (this.partitionConfigs.at(-1)!.term !== term) return
    const { owners } = this.partitionConfigs.findLast((partitionConfig) => partitionConfig.owners.includes(better))!
    this.addConfig(better, owners)
  }

  // Clients

  /** As the store has it. */
  keyOf(key: string): Uint8Array {
    return Buffer.concat([Buffer.from([this.number]), Buffer.from(key)])
  }

  began(id: number, key: string, value: string | undefined, reply: string, isLate = () => false): void {
    this.#open.set(id, { key, value, reply, seen: this.#seen.get(key) ?? 0, isLate })
  }

  /** How many commands have no answer yet. */
  get waiting(): number {
    return this.#open.size
  }

  /** Nobody waits for these answers any more. */
  forget(isForgotten: (id: number) => boolean): void {
    for (const id of this.#open.keys()) if (isForgotten(id)) this.#open.delete(id)
  }

  onAnswer(id: number, answer: CommitOutcome): void {
    const operation = this.#open.get(id)
    if (operation === undefined) throw new Violation(`operation ${id} was answered twice`)
    this.#open.delete(id)
    if (this.#isUncheckable) {
      if (answer === 'ok') this.answered++
      return
    }
    const { key, value, reply, seen } = operation
    if (answer === 'elsewhere' && value !== undefined) {
      if (this.#numberOf(key, value) > 0) throw new Violation(`${value} is committed, but its client may repeat it`)
      this.#refused.add(value)
    }
    if (answer === 'elsewhere' && !operation.isLate()) this.#expectNoLater(id)
    if (answer !== 'ok') return
    this.answered++
    const read = this.#numberOf(key, reply)
    if (read === 0 && reply !== '') throw new Violation(`a client read ${reply}, which is not committed`)
    if (read < seen) throw new Violation(`a client read ${reply} (entry ${read}) after entry ${seen}`)
    let newest = read
    if (value !== undefined) {
      newest = this.#numberOf(key, value)
      if (newest === 0) throw new Violation(`${value} was acknowledged, but is not committed`)
      if (newest <= seen) throw new Violation(`${value} is entry ${newest}, but its client had seen entry ${seen}`)
      const before = this.#newestOf(key, newest - 1)
      if (before !== read) throw new Violation(`${value} replaced entry ${before}, but read entry ${read}`)
      if (this.#overtaking.has(id)) throw new Violation(`${value} ran before an earlier operation`)
      this.#written.set(memberOf(id), Math.max(id, this.#written.get(memberOf(id)) ?? 0))
    }
    this.#seen.set(key, Math.max(this.#seen.get(key) ?? 0, newest))
  }

  /** The command runs again at another node. So no later write of its client may be acknowledged that ran before. */
  #expectNoLater(id: number): void {
    if ((this.#written.get(memberOf(id)) ?? 0) > id) throw new Violation(`operation ${id} runs after later ones`)
    for (const later of this.#open.keys())
      if (later > id && memberOf(later) === memberOf(id)) this.#overtaking.add(later)
  }

  /** The last entry up to `end` that wrote the key. 0: none. */
  #newestOf(key: string, end: number): number {
    return Math.max(
      this.#committed.findLastIndex((each, number) => number <= end && each?.values.has(key)),
      0,
    )
  }

  /** The entry that wrote a value. 0 for none, and for the empty value of a key that was never written. */
  #numberOf(key: string, value: string): number {
    return Math.max(
      this.#committed.findLastIndex((each) => each?.values.get(key) === value),
      0,
    )
  }

  // What owners apply

  checkApplied(member: MemberNumber, number: number, entry: Entry): void {
    if (this.#isUncheckable || this.#losses.some(({ term, end }) => number > end && entry.term < term)) return
    const known = this.#committed[number]
    if (known !== undefined) {
      if (!this.#isCommitted(number, entry))
        throw new Violation(`member ${member} applied entry ${number} of term ${entry.term}, others of ${known.term}`)
      return
    }
    if (entry.time <= this.#time) throw new Violation(`the time of entry ${number} does not rise`)
    this.#time = entry.time
    const values = valuesOf(entry.writes)
    for (const [key, value] of values) {
      if (this.#refused.has(value)) throw new Violation(`${value} ran after its client was told to repeat it`)
      if (this.#numberOf(key, value) > 0) throw new Violation(`${value} ran twice`)
    }
    this.#committed[number] = { ...entry, values }
  }

  /** After damage, entries of two terms can have the same number and time. */
  #isCommitted(number: number, { term, time }: Entry): boolean {
    const known = this.#committed[number]
    return known !== undefined && known.term === term && known.time === time
  }

  /** Some loss has been reported. */
  get hasLosses(): boolean {
    return this.#isUncheckable || this.#losses.length > 0
  }

  onKnownLoss(members: readonly Member[], why: 'overwritten' | 'damaged'): void {
    if (this.#isUncheckable) return
    if (why === 'overwritten') {
      if (this.#losses.length === 0 && !members.some(wasDamaged))
        throw new Violation('a loss is reported without a cause')
      return
    }
    if (!members.some(wasDamaged)) throw new Violation('damage is reported without a cause')
    this.#isUncheckable = true
    this.#committed.length = 0
  }

  /** A new leader says that writes after `end` may be lost. That is true only if no owner has them. */
  onLoss(members: readonly Member[], leader: MemberNumber, after: number): void {
    if (this.#isUncheckable) return
    const storedBy = ({ storage }: Member) => [...storage.stored()].find(({ partition }) => partition === this.number)
    const { state, journal } = storedBy(members[leader - 1]!)!
    const term = state.promisedTerm
    const { base } = journal
    const baseTerm = journal.termAt(base)!
    const isDamaged = members.some(wasDamaged)
    if (isDamaged && base > 0 && this.#committed[base]?.term !== baseTerm)
      this.#beginAnew(baseTerm, base, members[leader - 1]!.store.contents(this.number))
    // The last entries may be those of leaders that have never served.
    let end = after
    while (journal.entry(end)?.writes.length === 0 && !this.#isCommitted(end, journal.entry(end)!)) end--
    this.#losses.push({ term, end: after })
    const owners = activeReplicas(this.partitionConfigs, term)
    for (const member of members) {
      const { number } = member
      const stored = storedBy(member)
      // A damaged journal is the last choice.
      if (!owners.includes(number) || stored?.state.damaged) continue
      const next = stored?.journal.entry(end + 1)
      if (next !== undefined && this.#isCommitted(end + 1, next))
        throw new Violation(`entry ${end + 1} was given up, but member ${number} has it`)
    }
    // Damage may take entries of any term. A journal without them may have others in their places.
    const isOther = (each: CommittedEntry | undefined, number: number) =>
      number > base && number <= end && each !== undefined && each.term !== journal.termAt(number)
    const other = isDamaged ? this.#committed.findIndex(isOther) : -1
    const kept = other === -1 ? end : other - 1
    this.#committed.length = Math.min(this.#committed.length, kept + 1)
    // Damage may take reserved times too.
    if (isDamaged) this.#time = this.#committed.at(-1)?.time ?? 0
    // The leader has kept these, so they are committed now.
    if (kept === end)
      for (let number = end + 1; number <= after; number++)
        this.#committed[number] = { ...journal.entry(number)!, values: new Map() }
    const left = (key: string, seen: number) => (seen > kept ? this.#newestOf(key, kept) : seen)
    for (const [key, seen] of this.#seen) this.#seen.set(key, left(key, seen))
    for (const [id, operation] of this.#open)
      this.#open.set(id, { ...operation, seen: left(operation.key, operation.seen) })
  }

  /** After damage the leader goes on with the records that it has, whatever they are. */
  #beginAnew(term: number, number: number, records: Record<string, string>): void {
    this.#losses.push({ term, end: 0 })
    // The reserved times may be lost too.
    this.#time = 0
    this.#committed.length = 0
    this.#committed[number] = { term, time: this.#time, values: new Map(Object.entries(records)) }
    for (const key of this.#seen.keys()) this.#seen.set(key, this.#newestOf(key, number))
    for (const [id, operation] of this.#open)
      this.#open.set(id, { ...operation, seen: this.#newestOf(operation.key, number) })
  }

  /** Whether the member has applied all entries that are known to be committed, except perhaps the last. */
  isCaughtUp({ node }: Member): boolean {
    return (node.status(this.number)?.applied ?? 0) >= this.#committed.length - 2
  }
}

/** Which node ran the operation. */
const memberOf = (id: number): MemberNumber => (id >> 2) % 8

function valuesOf(writes: Uint8Array): Map<string, string> {
  const values = new Map<string, string>()
  const cursor = new WriteCursor().begin(writes)
  while (cursor.next()) {
    const bytes = Buffer.from(cursor.bytes)
    // Without the number of the partition.
    const key = bytes.toString('latin1', cursor.keyStart + 1, cursor.keyEnd)
    values.set(key, bytes.toString('latin1', cursor.valueStart, cursor.valueEnd))
  }
  return values
}
