import { type CommandStore, protocolOf } from '@caskade/cluster'
import { deferAsLarge, gates } from '@caskade/cluster/internal'
import { LimitError } from '@caskade/engine'
import { baseStoreOf } from '../../keyspace/key-view.js'
import type { Router } from '../../routing/router.js'

/** Maximum time that a request may block its leader. If it were much longer, peers would consider the leader dead. */
const leaderMsMax = 200
/** A request with at most this many pages is never timed out: if it is slow, the process was waiting for a CPU. */
const untimedPages = 1024
/**
 * Requests that use more pages than this, plus `pagesPerArgument` per argument, share one time limit per event loop
 * turn.
 */
const manyPages = 4096
const pagesPerArgument = 4
const pagesPerCheck = 64
/** Maximum number of members that a leader processes in work that cannot be interrupted, such as sorting. */
const membersMax = 50_000

/** Aborts a request at its leader, so that it runs again as a large command. Clients never see this error. */
export class OffloadError extends LimitError {}

/**
 * Limits how long a request blocks its leader's event loop: docs/cluster/transactions.md#large-commands.
 *
 * `LeaderContext` calls `begin` for each request, and collection commands and key listings report their work in pages.
 * Over the limit, these reporting methods throw `OffloadError`, and the request runs again as a large command in a
 * worker thread. If the request cannot be offloaded, they may throw `LimitError` instead.
 */
export class LeaderBudget {
  /** Returns whether the current request can run only at a leader, and therefore cannot be offloaded. */
  needsLeader: (() => boolean) | undefined
  readonly #router: Router
  readonly #pagesMax: number
  #store: CommandStore | undefined
  #pages = 0
  #earlierPages = 0
  #pagesAtLastCheck = 0
  #startMs = 0
  /** Start time of the first request in this event loop turn that exceeded `manyPages`, or 0 if there is none. */
  #turnStartMs = 0

  /** `pagesMax` is for tests: a request that uses more pages is offloaded, however fast it is. */
  constructor(router: Router, pagesMax = Number(process.env.CASKADE_TEST_LEADER_PAGES ?? 2 ** 30)) {
    this.#router = router
    this.#pagesMax = pagesMax
  }

  /** Resets the budget at the start of a command, script or EXEC. */
  begin(store: CommandStore): void {
    this.#store = store
    this.needsLeader = undefined
    this.#pages = this.#earlierPages = this.#pagesAtLastCheck = 0
  }

  /** Call before each command of an EXEC that has `count` commands. */
  nextCommand(count: number): void {
    this.#earlierPages = this.#pages
    this.add(1, count)
  }

  get mayOffload(): boolean {
    return (
      protocolOf(this.#router.partitions?.node.topology ?? {}) >= gates.largeCommands.protocol &&
      this.needsLeader?.() !== true
    )
  }

  /** Marks the current request as a large command, and returns the error that the caller must throw. */
  offload(): OffloadError {
    deferAsLarge(baseStoreOf(this.#store!))
    return new OffloadError('the command is too large for its leader')
  }

  /** Call before uninterruptible work on `members` members. Offloads the request if there are too many. */
  expectMembers(members: number): void {
    if (members > membersMax && this.mayOffload) throw this.offload()
  }

  /** Charges `pages` pages of work to the current request, and throws if that exceeds the budget. */
  add(pages: number, argumentCount: number): void {
    this.#pages += pages
    if (this.#pages > this.#pagesMax) throw this.offload()
    if (this.#pages >= this.#pagesAtLastCheck + pagesPerCheck) this.#checkTime(argumentCount)
  }

  #checkTime(argumentCount: number): void {
    const { runtime } = this.#router
    const nowMs = runtime.nowMs()
    if (this.#pagesAtLastCheck === 0) this.#startMs = nowMs
    this.#pagesAtLastCheck = this.#pages
    if (this.#pages <= untimedPages) return
    const hasMany = this.#pages > manyPages + pagesPerArgument * argumentCount
    if (hasMany && this.#turnStartMs === 0) {
      this.#turnStartMs = this.#startMs
      runtime.soon(() => (this.#turnStartMs = 0))
    }
    if (nowMs - (hasMany ? this.#turnStartMs : this.#startMs) <= leaderMsMax) return
    if (this.mayOffload) throw this.offload()
    if (this.#pages - this.#earlierPages > manyPages && nowMs - this.#startMs > leaderMsMax)
      throw new LimitError(
        `The command has changed nothing: it did not end within ${leaderMsMax} ms. Work in smaller parts, with HSCAN, SSCAN, ZSCAN, ranges or LIMIT`,
      )
  }
}
