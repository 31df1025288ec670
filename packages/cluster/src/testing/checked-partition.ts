import type { MemberNumber } from '../port/identity.js'
import { activeReplicas, type PartitionConfig } from '../port/partition-config.js'
import type { Entry } from '../strong/journal/entry.js'
import type { CommitOutcome } from '../strong/journal/strong-deps.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import type { Member, StrongModules } from './strong-cluster.js'

/** Thrown when a test history breaks a guarantee to clients, or an invariant between replicas. */
export class Violation extends Error {}

export const wasDamaged = ({ storage, store }: Member): boolean => storage.wasDamaged || store.wasDamaged

interface Operation {
  readonly key: string
  /** The value that the operation writes, or `undefined` for a read. */
  readonly value: string | undefined
  /** The value that the operation read. */
  readonly reply: string
  /** Number of the newest entry for this key that any client had seen when the operation began. */
  readonly seen: number
  /** Whether the operation's deadline has passed, so that it will not be retried. */
  readonly isLate: () => boolean
}

interface CommittedEntry {
  readonly term: number
  readonly time: number
  /** The values that the entry writes, by key. */
  readonly values: ReadonlyMap<string, string>
}

/**
 * The test oracle for one strong partition. It stands in for the cluster topology by keeping the partition's
 * configurations, and records the committed entries and the clients' operations.
 *
 * `StrongCluster` reports every applied entry, reply and data loss to it. It throws a `Violation` if replicas apply
 * different entries, a reply is not linearizable, or a loss is reported without cause.
 */
export class CheckedPartition {
  readonly number: number
  partitionConfigs: PartitionConfig[]
  learners: readonly MemberNumber[] = []
  answered = 0
  /**
   * Whether a leader has continued with damaged records and reported the loss. No guarantees are checked afterwards.
   */
  #isUncheckable = false
  readonly #isValidNextReplicaSet: StrongModules['isValidNextReplicaSet']
  readonly #open = new Map<number, Operation>()
  /**
   * The data losses that leaders have reported: the leader of `term` discarded the log entries after index `end`. A
   * learner may still apply the discarded entries.
   */
  readonly #losses: { readonly term: number; readonly end: number }[] = []
  readonly #committed: (CommittedEntry | undefined)[] = []
  /** Timestamp of the newest entry ever committed, even if that entry was later lost. */
  #time = 0
  /** For each key, the number of the newest entry that a client has seen. */
  readonly #seen = new Map<string, number>()
  /** Values of writes whose clients were told that the write never ran. */
  readonly #refused = new Set<string>()
  /** For each node, the id of its last acknowledged write. */
  readonly #written = new Map<MemberNumber, number>()
  /**
   * Ids of operations that must not be acknowledged as writes. For each, an earlier operation from the same node has to
   * be retried at another leader, so an acknowledged write would have overtaken it.
   */
  readonly #overtaking = new Set<number>()

  constructor(number: number, owners: readonly MemberNumber[], { isValidNextReplicaSet }: StrongModules) {
    this.number = number
    this.partitionConfigs = [{ term: 1, leader: owners[0]!, owners, settled: false }]
    this.#isValidNextReplicaSet = isValidNextReplicaSet
  }

  // Changes to the partition's configurations, in place of the cluster topology

  /**
   * Appends a configuration with the next term. Does nothing if the change of replicas is invalid (rule 6 of
   * docs/internals/cluster/strong.md).
   */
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

  /** Appoints the replica `better`, because the leader of `term` is missing entries or records that `better` has. */
  replaceUnfit(term: number, better: MemberNumber): void {
    if (this.partitionConfigs.at(-1)!.term !== term) return
    const { owners } = this.partitionConfigs.findLast((partitionConfig) => partitionConfig.owners.includes(better))!
    this.addConfig(better, owners)
  }

  // Recording of client operations, and checks of their replies

  /** Returns the key as stored: prefixed with the partition number. */
  keyOf(key: string): Uint8Array {
    return Buffer.concat([Buffer.from([this.number]), Buffer.from(key)])
  }

  began(id: number, key: string, value: string | undefined, reply: string, isLate = () => false): void {
    this.#open.set(id, { key, value, reply, seen: this.#seen.get(key) ?? 0, isLate })
  }

  /** Number of operations that have no reply yet. */
  get waiting(): number {
    return this.#open.size
  }

  /** Stops waiting for the replies to the selected operations. */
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

  /**
   * Called when operation `id` must be retried at another node. Checks that no write that the same client has submitted
   * since is acknowledged, now or later, because it would take effect before the retry.
   */
  #expectNoLater(id: number): void {
    if ((this.#written.get(memberOf(id)) ?? 0) > id) throw new Violation(`operation ${id} runs after later ones`)
    for (const later of this.#open.keys())
      if (later > id && memberOf(later) === memberOf(id)) this.#overtaking.add(later)
  }

  /** Returns the number of the last entry up to `end` that wrote the key, or 0 if there is none. */
  #newestOf(key: string, end: number): number {
    return Math.max(
      this.#committed.findLastIndex((each, number) => number <= end && each?.values.has(key)),
      0,
    )
  }

  /**
   * Returns the number of the entry that wrote the value. Returns 0 if there is none, as for the empty value of an
   * unwritten key.
   */
  #numberOf(key: string, value: string): number {
    return Math.max(
      this.#committed.findLastIndex((each) => each?.values.get(key) === value),
      0,
    )
  }

  // Checks of the entries that replicas apply, and of reported data loss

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

  /**
   * Whether this is the committed entry with that number. Compares the term too, because after corruption two entries
   * can have the same number and timestamp.
   */
  #isCommitted(number: number, { term, time }: Entry): boolean {
    const known = this.#committed[number]
    return known !== undefined && known.term === term && known.time === time
  }

  /** Whether any data loss has been reported. */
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

  /**
   * Handles a new leader's report that writes beyond the entry `after` may be lost. Throws if a replica still has the
   * first lost entry, and otherwise drops the lost entries from the expected state.
   */
  onLoss(members: readonly Member[], leader: MemberNumber, after: number): void {
    if (this.#isUncheckable) return
    const storedBy = ({ storage }: Member) => [...storage.stored()].find(({ partition }) => partition === this.number)
    const { state, journal } = storedBy(members[leader - 1]!)!
    const term = state.promisedTerm
    const { base } = journal
    const baseTerm = journal.termAt(base)!
    const isDamaged = members.some(wasDamaged)
    if (isDamaged && base > 0 && this.#committed[base]?.term !== baseTerm)
      this.#resetToLeaderRecords(baseTerm, base, members[leader - 1]!.store.contents(this.number))
    // Skip the uncommitted empty entries at the end of the new leader's journal. Earlier leaders may have appended them
    // at the start of their terms, without ever serving a command.
    let end = after
    while (journal.entry(end)?.writes.length === 0 && !this.#isCommitted(end, journal.entry(end)!)) end--
    this.#losses.push({ term, end: after })
    const owners = activeReplicas(this.partitionConfigs, term)
    for (const member of members) {
      const { number } = member
      const stored = storedBy(member)
      // Skip corrupt journals. It is no violation if one still has the lost entry, because a new leader recovers from
      // such a journal only as a last resort.
      if (!owners.includes(number) || stored?.state.damaged) continue
      const next = stored?.journal.entry(end + 1)
      if (next !== undefined && this.#isCommitted(end + 1, next))
        throw new Violation(`entry ${end + 1} was given up, but member ${number} has it`)
    }
    // Corruption can destroy committed entries of any term. The leader's journal may then have other entries at their
    // indexes.
    const isOther = (each: CommittedEntry | undefined, number: number) =>
      number > base && number <= end && each !== undefined && each.term !== journal.termAt(number)
    const other = isDamaged ? this.#committed.findIndex(isOther) : -1
    const kept = other === -1 ? end : other - 1
    this.#committed.length = Math.min(this.#committed.length, kept + 1)
    // Corruption can also destroy the stored upper bound on the timestamps issued so far. New entries may then have
    // lower timestamps than lost ones.
    if (isDamaged) this.#time = this.#committed.at(-1)?.time ?? 0
    // The new leader's journal may end with empty entries up to index `after`. The leader continues its log after them,
    // so record them as committed too.
    if (kept === end)
      for (let number = end + 1; number <= after; number++)
        this.#committed[number] = { ...journal.entry(number)!, values: new Map() }
    const left = (key: string, seen: number) => (seen > kept ? this.#newestOf(key, kept) : seen)
    for (const [key, seen] of this.#seen) this.#seen.set(key, left(key, seen))
    for (const [id, operation] of this.#open)
      this.#open.set(id, { ...operation, seen: left(operation.key, operation.seen) })
  }

  /**
   * Resets the expected state to the leader's records, because after corruption the leader continues with whatever it
   * has.
   */
  #resetToLeaderRecords(term: number, number: number, records: Record<string, string>): void {
    this.#losses.push({ term, end: 0 })
    // Accept any timestamp from here on, because corruption may have destroyed the stored upper bound on the timestamps
    // issued so far.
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

/** Extracts the node that ran an operation from the operation's id. */
const memberOf = (id: number): MemberNumber => (id >> 2) % 8

function valuesOf(writes: Uint8Array): Map<string, string> {
  const values = new Map<string, string>()
  const cursor = new WriteCursor().begin(writes)
  while (cursor.next()) {
    const bytes = Buffer.from(cursor.bytes)
    // Strip the partition number from the key.
    const key = bytes.toString('latin1', cursor.keyStart + 1, cursor.keyEnd)
    values.set(key, bytes.toString('latin1', cursor.valueStart, cursor.valueEnd))
  }
  return values
}
