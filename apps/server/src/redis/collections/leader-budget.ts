import { type CommandStore, protocolOf } from '@caskade/cluster'
import { deferAsLarge, gates } from '@caskade/cluster/internal'
import { LimitError } from '@caskade/engine'
import { baseStoreOf } from '../../keyspace/key-view.js'
import type { Router } from '../../routing/router.js'

/** Other nodes would take a leader for dead that works for much longer. */
const leaderMsMax = 200
/** A request with fewer pages is never stopped: if it is late, the process has waited for a processor. */
const untimedPages = 1024
/** Requests with more, besides those for their arguments, share the time of a turn. */
const manyPages = 4096
const pagesPerArgument = 4
const pagesPerCheck = 64
/** For work that cannot be stopped, such as sorting. */
const membersMax = 50_000

/** Ends a request at its leader. No client sees it: the request runs again as a large command. */
export class OffloadError extends LimitError {}

/** Watches how long a request holds up its leader: docs/cluster/transactions.md#large-commands. Its methods may throw. */
export class LeaderBudget {
  /** Whether only a leader can run the request. */
  needsLeader: (() => boolean) | undefined
  readonly #router: Router
  readonly #pagesMax: number
  #store: CommandStore | undefined
  #pages = 0
  #earlierPages = 0
  #pagesAtLastCheck = 0
  #startMs = 0
  /** When the first request with many pages began in this turn. */
  #turnStartMs = 0

  /** `pagesMax`: for tests. A request with more is large, however fast it is. */
  constructor(router: Router, pagesMax = Number(process.env.CASKADE_TEST_LEADER_PAGES ?? 2 ** 30)) {
    this.#router = router
    this.#pagesMax = pagesMax
  }

  /** A command, a script or an EXEC begins. */
  begin(store: CommandStore): void {
    this.#store = store
    this.needsLeader = undefined
    this.#pages = this.#earlierPages = this.#pagesAtLastCheck = 0
  }

  /** The next of the `count` commands of an EXEC begins. */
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

  /** Throw the result. */
  offload(): OffloadError {
    deferAsLarge(baseStoreOf(this.#store!))
    return new OffloadError('the command is too large for its leader')
  }

  /** It is about to work on so many members. */
  expectMembers(members: number): void {
    if (members > membersMax && this.mayOffload) throw this.offload()
  }

  /** It has done the work of so many pages, in a command with so many arguments. */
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
