import { hybridTimeOf } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { reachedByMajority } from '../../port/row.js'
import { type Entry, writesLength } from './entry.js'
import type { LeaderState } from './leader-state.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import type { Note, Noted } from './strong-message.js'
import { judgingMs, type StrongParts } from './strong-parts.js'

/**
 * Closes time for readers of the history: no later entry of a partition has a time up to its closed one, whoever leads.
 * docs/engine/history.md has the rules. Nothing is sent or written while nobody reads.
 */
export class Closing {
  /** This process has noted a time for a reader. */
  hasNoted = false
  readonly #parts: StrongParts
  readonly #data: OwnerData
  #round = 0
  #askedMs = 0
  /** By follower of the latest round: the last round that it has answered. */
  #answered = new Map<MemberNumber, number>()

  constructor(parts: StrongParts, data: OwnerData) {
    this.#parts = parts
    this.#data = data
  }

  /** Asks the followers to note the present time. */
  ask(followers: Iterable<MemberNumber>): void {
    const { now, boot } = this.#parts
    const before = this.#answered
    this.#askedMs = Math.floor(judgingMs(this.#parts, now.wallMs))
    const note: Note = { kind: 'note', boot, round: ++this.#round, timeMs: this.#askedMs }
    this.#answered = new Map(Array.from(followers, (member) => [member, before.get(member) ?? note.round - 1]))
    for (const member of this.#answered.keys()) this.#parts.sendToNode(member, note)
  }

  /** Whether more answers are not worth waiting for: those that lack have also missed the round before. */
  get isAnswered(): boolean {
    const rounds = [...this.#answered.values()]
    return rounds.length === 0 || (rounds.includes(this.#round) && !rounds.includes(this.#round - 1))
  }

  /** It notes no more than its own clock shows, so one clock that is far ahead does not reach other partitions. */
  onNote(from: MemberNumber, { boot, round, timeMs: askedMs }: Note): void {
    const { now, leases, catalog } = this.#parts
    // Without a catalog it would not know after a power cut that it may have noted anything.
    if (catalog === undefined) return
    const timeMs = Math.min(askedMs, Math.floor(Math.max(now.wallMs, this.#parts.judgedMs)))
    const lsn = this.#data.noteTime(timeMs)
    this.hasNoted = true
    this.#parts.sendToNode(from, { kind: 'noted', boot, round, timeMs, version: leases.version }, lsn)
  }

  onNoted(from: MemberNumber, { boot, round, timeMs, version }: Noted): void {
    if (boot !== this.#parts.boot) return
    this.#parts.leases.noted(from, version, timeMs)
    const before = this.#answered.get(from)
    if (before !== undefined) this.#answered.set(from, Math.max(before, round))
  }

  /** Rule 2. The time holds for all these partitions, once `ticket` is synced. Throws if the disk is full. */
  close(owners: readonly Owner[]): { readonly time: number; readonly ticket: number } {
    let time = Number.MAX_SAFE_INTEGER
    let latestMs = 0
    for (const owner of owners) {
      const notedMs = this.notedByMajority(owner, owner.leaderState!)
      latestMs = Math.max(latestMs, notedMs)
      time = Math.min(time, Math.max(owner.appliedTime, Math.min(hybridTimeOf(notedMs), this.nextTime(owner)) - 1))
    }
    const lsn = this.#data.noteTime(latestMs)
    this.hasNoted = true
    this.#parts.storage.commit()
    return { time, ticket: lsn }
  }

  /** This node counts as one that has noted it: `close` does that. */
  notedByMajority({ partition }: Owner, { row, since }: LeaderState): number {
    const { self, leases } = this.#parts
    return reachedByMajority(row.owners, (member) =>
      member === self ? this.#askedMs : leases.notedBy(member, partition, since),
    )
  }

  /** Of the first entry that is not committed. */
  nextTime(owner: Owner): number {
    const { journal, commit } = owner
    if (commit < journal.last) owner.unpack()
    return commit < journal.last ? journal.entry(commit + 1)!.time : Number.POSITIVE_INFINITY
  }
}

/**
 * The committed entries with a time from `from` on, in no order. `undefined`: a journal does not have them all, or they have
 * more than `bytesMax`.
 */
export function entriesFrom(owners: readonly Owner[], from: number, bytesMax: number): Entry[] | undefined {
  const entries: Entry[] = []
  let bytes = 0
  for (const { journal, commit, appliedTime } of owners) {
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
