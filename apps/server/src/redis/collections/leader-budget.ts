import type { CommandStore } from '@caskade/cluster'
import { deferAsLarge } from '@caskade/cluster/internal'
import { LimitError } from '@caskade/engine'
import { baseStoreOf } from '../../keyspace/key-view.js'
import type { Router } from '../../routing/router.js'

/** Maximum time that a request may block its leader. If it were much longer, peers would consider the leader dead. */
const leaderMsMax = 200
/**
 * A request that accesses at most this many B-tree pages is never timed out: if it is slow, the process was waiting for
 * a CPU.
 */
const untimedPages = 1024
/**
 * Threshold for the B-tree page accesses of one request, raised by `pagesPerArgument` for each argument. All requests
 * that exceed the threshold in the same event loop turn share one time limit, instead of getting one each.
 */
const manyPages = 4096
const pagesPerArgument = 4
const pagesPerCheck = 64
/** Maximum number of collection members that a leader processes in work that cannot be interrupted, such as sorting. */
const membersMax = 50_000

/**
 * Aborts a request that is too expensive for its leader's event loop, so that it runs again in a worker thread. Clients
 * never see this error.
 */
export class OffloadError extends LimitError {}

/**
 * Limits how long a request blocks its leader's event loop: docs/internals/cluster/transactions.md#large-commands.
 *
 * `LeaderContext` calls `begin` for each request. Collection commands and key scans then report their work, measured in
 * B-tree page accesses. Over the limit, the reporting methods throw `OffloadError`, and the request runs again in a
 * worker thread. If the request cannot be offloaded, they may throw `LimitError` instead.
 */
export class LeaderBudget {
  /**
   * Returns whether the current request can run only at a leader, and therefore cannot be offloaded to a worker thread.
   */
  needsLeader: (() => boolean) | undefined
  readonly #router: Router
  readonly #pagesMax: number
  #store: CommandStore | undefined
  #pages = 0
  #earlierPages = 0
  #pagesAtLastCheck = 0
  #startMs = 0
  /**
   * Start time of the first request in this event loop turn that accessed more B-tree pages than the threshold
   * `manyPages`, or 0 if there is none. All such requests share a time limit that counts from this time.
   */
  #turnStartMs = 0

  /**
   * `pagesMax` is for tests: a request that accesses more B-tree pages is offloaded to a worker thread, however fast it
   * is.
   */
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

  /**
   * Charges one command of an EXEC to the leader's work budget. Call before each command. `count` is the number of
   * commands in the EXEC.
   */
  nextCommand(count: number): void {
    this.#earlierPages = this.#pages
    this.add(1, count)
  }

  get mayOffload(): boolean {
    return this.#router.localMember?.node.topology !== undefined && this.needsLeader?.() !== true
  }

  /** Marks the current request to be run again in a worker thread, and returns the error that the caller must throw. */
  offload(): OffloadError {
    deferAsLarge(baseStoreOf(this.#store!))
    return new OffloadError('the command is too large for the event loop, and runs again in a worker thread')
  }

  /**
   * Call before uninterruptible work on `members` collection members. If there are too many, throws to offload the
   * request to a worker thread.
   */
  expectMembers(members: number): void {
    if (members > membersMax && this.mayOffload) throw this.offload()
  }

  /** Charges `pages` B-tree page accesses to the current request, and throws if that exceeds its budget. */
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
        `The command has changed nothing: it did not finish within ${leaderMsMax} ms. ` +
          'Work in smaller parts, with HSCAN, SSCAN, ZSCAN, ranges or LIMIT',
      )
  }
}
