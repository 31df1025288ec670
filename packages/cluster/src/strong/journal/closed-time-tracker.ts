import { hybridTimeOf } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { reachedByMajority } from '../../port/partition-config.js'
import { type Entry, writesLength } from './entry.js'
import type { LeaderState } from './leader-state.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import { advanceExpiryClock, type StrongDeps } from './strong-deps.js'
import type { TimeFloor, TimeFloorAck } from './strong-message.js'

/**
 * Closes time for readers of the history: no later entry of a partition has a time up to its closed one, whoever leads.
 * docs/engine/history.md has the rules. Nothing is sent or written while nobody reads.
 */
export class ClosedTimeTracker {
  /** This process has noted a time for a reader. */
  hasSavedTimeFloor = false
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  #round = 0
  #requestedMs = 0
  /** By follower of the latest round: the last round that it has answered. */
  #ackedRounds = new Map<MemberNumber, number>()

  constructor(deps: StrongDeps, data: ReplicaData) {
    this.#deps = deps
    this.#data = data
  }

  /** Asks the followers to note the present time. */
  requestTimeFloor(followers: Iterable<MemberNumber>): void {
    const { now, boot } = this.#deps
    const previous = this.#ackedRounds
    this.#requestedMs = Math.floor(advanceExpiryClock(this.#deps, now.wallMs))
    const request: TimeFloor = { kind: 'timeFloor', boot, round: ++this.#round, timeMs: this.#requestedMs }
    this.#ackedRounds = new Map(Array.from(followers, (member) => [member, previous.get(member) ?? request.round - 1]))
    for (const member of this.#ackedRounds.keys()) this.#deps.sendToNode(member, request)
  }

  /** Whether more answers are not worth waiting for: those that lack have also missed the round before. */
  get isRoundComplete(): boolean {
    const rounds = [...this.#ackedRounds.values()]
    return rounds.length === 0 || (rounds.includes(this.#round) && !rounds.includes(this.#round - 1))
  }

  /** It notes no more than its own clock shows, so one clock that is far ahead does not reach other partitions. */
  onTimeFloor(from: MemberNumber, { boot, round, timeMs: requestedMs }: TimeFloor): void {
    const { now, leases, catalog } = this.#deps
    // Without a catalog it would not know after a power cut that it may have noted anything.
    if (catalog === undefined) return
    const timeMs = Math.min(requestedMs, Math.floor(Math.max(now.wallMs, this.#deps.expiryClockMs)))
    const lsn = this.#data.saveTimeFloor(timeMs)
    this.hasSavedTimeFloor = true
    this.#deps.sendToNode(from, { kind: 'timeFloorAck', boot, round, timeMs, version: leases.version }, lsn)
  }

  onTimeFloorAck(from: MemberNumber, { boot, round, timeMs, version }: TimeFloorAck): void {
    if (boot !== this.#deps.boot) return
    this.#deps.leases.recordTimeFloor(from, version, timeMs)
    const previous = this.#ackedRounds.get(from)
    if (previous !== undefined) this.#ackedRounds.set(from, Math.max(previous, round))
  }

  /** Rule 2. The time holds for all these partitions, once `lsn` is synced. Throws if the disk is full. */
  close(replicas: readonly Replica[]): { readonly time: number; readonly lsn: number } {
    let time = Number.MAX_SAFE_INTEGER
    let latestMs = 0
    for (const replica of replicas) {
      const timeFloorMs = this.quorumTimeFloorMs(replica, replica.leaderState!)
      latestMs = Math.max(latestMs, timeFloorMs)
      time = Math.min(
        time,
        Math.max(replica.appliedTime, Math.min(hybridTimeOf(timeFloorMs), this.firstUncommittedTime(replica)) - 1),
      )
    }
    const lsn = this.#data.saveTimeFloor(latestMs)
    this.hasSavedTimeFloor = true
    this.#deps.storage.commit()
    return { time, lsn }
  }

  /** This node counts as one that has noted it: `close` does that. */
  quorumTimeFloorMs({ partition }: Replica, { partitionConfig, sinceTerm }: LeaderState): number {
    const { self, leases } = this.#deps
    return reachedByMajority(partitionConfig.owners, (member) =>
      member === self ? this.#requestedMs : leases.timeFloorOf(member, partition, sinceTerm),
    )
  }

  /** Of the first entry that is not committed. */
  firstUncommittedTime(replica: Replica): number {
    const { journal, commit } = replica
    if (commit < journal.last) replica.unpack()
    return commit < journal.last ? journal.entry(commit + 1)!.time : Number.POSITIVE_INFINITY
  }
}

/**
 * The committed entries with a time from `from` on, in no order. `undefined`: a journal does not have them all, or they have
 * more than `bytesMax`.
 */
export function entriesFrom(replicas: readonly Replica[], from: number, bytesMax: number): Entry[] | undefined {
  const entries: Entry[] = []
  let bytes = 0
  for (const { journal, commit, appliedTime } of replicas) {
    if (appliedTime !== 0 && appliedTime < from) continue
    for (let number = commit; number > 0; number--) {
      const entry = journal.entry(number)
      if (entry === undefined || bytes > bytesMax) return undefined
      if (entry.time < from) break
      entries.push(entry)
      bytes += 200 + writesLength(entry)
    }
  }
  return entries
}
