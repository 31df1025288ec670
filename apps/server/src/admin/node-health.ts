import type { Store } from '@caskade/engine'
import type { ClosureGate } from '../backup/closure-gate.js'
import type { LocalMember } from '../routing/member/local-member.js'
import { storeStats } from '../routing/member/store-stats.js'
import type { StrangerFile } from '../routing/member/stranger-file.js'
import { type LoopDelay, watchLoopDelay } from './metrics/loop-delay.js'
import {
  type MemberStatus,
  notReadyReasons,
  type ReadinessInputs,
  type ReadinessScope,
  watchMember,
} from './readiness.js'

/**
 * Gathers a running node's readiness inputs: lifecycle phase, write failures, event loop delay and membership status.
 * `/readyz`, the status and the metrics read it, and `node.ts` sets `phase`. The rules are in `readiness.ts`.
 */
export class NodeHealth {
  phase: ReadinessInputs['phase'] = 'starting'
  /** Set once the Redis server exists. */
  gate: Pick<ClosureGate, 'closure'> | undefined
  readonly loopDelay: LoopDelay = watchLoopDelay()
  readonly #store: Store
  readonly #localMember: LocalMember | undefined
  readonly #stranger: Pick<StrangerFile, 'reason'>
  readonly #memberStatus: () => MemberStatus | undefined

  constructor(store: Store, localMember: LocalMember | undefined, stranger: Pick<StrangerFile, 'reason'>) {
    this.#store = store
    this.#localMember = localMember
    this.#stranger = stranger
    this.#memberStatus = watchMember(localMember)
  }

  /** The reason why the node must refuse all clients, or `undefined` if it may serve them. */
  get refusal(): string | undefined {
    return this.#stranger.reason
  }

  /** The reason why the node refuses writes, or `undefined` if it accepts them. */
  get writesRefused(): string | undefined {
    return (
      storeStats(this.#store, this.#localMember).writesRefused ??
      (this.#localMember?.node.strong?.refusesWrites === true ? 'the journals cannot be written' : undefined)
    )
  }

  get isReady(): boolean {
    return this.notReadyReasons('cluster').length === 0
  }

  notReadyReasons(scope: ReadinessScope): string[] {
    const { phase, loopDelay, refusal } = this
    // A draining member reports that it refuses writes, so that it gets no leadership. That is not a fault of its disk.
    const { writesRefused } = phase === 'draining' ? storeStats(this.#store, this.#localMember) : this
    const closure = this.gate?.closure?.staysReady ? undefined : this.gate?.closure?.reason
    return notReadyReasons(
      {
        phase,
        writesRefused,
        closure,
        loopDelayP99Ms: loopDelay.p99Ms,
        stranger: refusal,
        member: this.#memberStatus(),
      },
      scope,
    )
  }

  close(): void {
    this.loopDelay.stop()
  }
}
