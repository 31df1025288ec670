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
 * Computes closed timestamps for change stream readers: no future entry of a partition has a time at or below its
 * closed time, whichever node leads.
 *
 * The leader asks its followers to log a time floor, a lower bound on the times of their future promises and entries.
 * It closes a partition up to the floor that a majority has logged, but below any uncommitted entry. This class
 * implements both sides for `StrongNode`. It sends and writes nothing while there are no readers. See
 * docs/internals/engine/history.md for the rules.
 */
export class ClosedTimeTracker {
  /**
   * Whether this process has logged a time floor (a lower bound on its future timestamps) for a change stream reader.
   */
  hasSavedTimeFloor = false
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  #round = 0
  #requestedMs = 0
  /**
   * For each follower that got the latest `TimeFloor` request, the number of the last such request that it has
   * acknowledged.
   */
  #ackedRounds = new Map<MemberNumber, number>()

  constructor(deps: StrongDeps, data: ReplicaData) {
    this.#deps = deps
    this.#data = data
  }

  /**
   * Starts a round of requests that ask the followers to log the current time as a lower bound on their future
   * timestamps.
   */
  requestTimeFloor(followers: Iterable<MemberNumber>): void {
    const { now, boot } = this.#deps
    const previous = this.#ackedRounds
    this.#requestedMs = Math.floor(advanceExpiryClock(this.#deps, now.wallMs))
    const request: TimeFloor = { kind: 'timeFloor', boot, round: ++this.#round, timeMs: this.#requestedMs }
    this.#ackedRounds = new Map(Array.from(followers, (member) => [member, previous.get(member) ?? request.round - 1]))
    for (const member of this.#ackedRounds.keys()) this.#deps.sendToNode(member, request)
  }

  /**
   * Whether to stop waiting for acknowledgements of the latest `TimeFloor` request. That is so once at least one
   * follower has acknowledged it, and every follower that has not done so has also failed to acknowledge the previous
   * request.
   */
  get isRoundComplete(): boolean {
    const rounds = [...this.#ackedRounds.values()]
    return rounds.length === 0 || (rounds.includes(this.#round) && !rounds.includes(this.#round - 1))
  }

  /**
   * Logs the requested lower bound on this node's future timestamps, and acknowledges it. The bound is capped at this
   * node's own clock, so that a leader whose clock is far ahead cannot affect other partitions.
   */
  onTimeFloor(from: MemberNumber, { boot, round, timeMs: requestedMs }: TimeFloor): void {
    const { now, leases, catalog } = this.#deps
    // Ignore the request until this node has the catalog (index and history settings). A power loss can erase the
    // logged lower bound on timestamps. A follower guards against that (`FollowerRole.#regainIntactLog`) only if it has
    // a catalog.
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

  /**
   * Returns a closed timestamp: no future entry of these partitions will have a time at or below it. This holds once
   * the log is fsynced up to `lsn` (rule 2 of docs/internals/engine/history.md). Throws if the disk is full.
   */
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

  /**
   * Returns the highest lower bound on future timestamps (time floor) that a majority of the replicas has logged. This
   * node's own bound is taken to be the time that it has asked the followers to log, because `close` then logs the
   * result here too.
   */
  quorumTimeFloorMs({ partition }: Replica, { partitionConfig, sinceTerm }: LeaderState): number {
    const { self, leases } = this.#deps
    return reachedByMajority(partitionConfig.owners, (member) =>
      member === self ? this.#requestedMs : leases.timeFloorOf(member, partition, sinceTerm),
    )
  }

  /** Returns the hybrid time of the first uncommitted entry, or `Infinity` if all entries are committed. */
  firstUncommittedTime(replica: Replica): number {
    const { journal, commit } = replica
    if (commit < journal.last) replica.unpack()
    return commit < journal.last ? journal.entry(commit + 1)!.time : Number.POSITIVE_INFINITY
  }
}

/**
 * Returns the committed entries with a time of at least `from`, in no particular order. Returns `undefined` if a
 * journal no longer has them all, or if they exceed about `bytesMax`.
 */
export function entriesFrom(replicas: readonly Replica[], from: number, bytesMax: number): Entry[] | undefined {
  const entries: Entry[] = []
  let bytes = 0
  for (const { journal, commit, appliedTime } of replicas) {
    if (appliedTime !== 0 && appliedTime < from) continue
    for (let number = commit; number > 0; number--) {
      if (number === journal.base && journal.baseTimeMax < from) break
      const entry = journal.entry(number)
      if (entry === undefined || bytes > bytesMax) return undefined
      if (entry.time < from) break
      entries.push(entry)
      bytes += 200 + writesLength(entry)
    }
  }
  return entries
}
