import { RequestError } from '../../keyspace/request-error.js'
import type { BucketSettingsWriter } from '../buckets/bucket-settings.js'
import type { LocalMember } from '../member/local-member.js'
import type { ConditionalLeader } from '../multi-master/conditions/conditional-leader.js'

/**
 * What a member must have reached, besides the topology of the step:
 *
 * - `drained`: it has no write of the window's keys in flight.
 * - `fenced`: also, their changes are published, and the topology is on its disk.
 * - `synced`: the multi-master records that it had at the first such request of this step are on its disk.
 */
type FenceGoal = 'adopted' | 'drained' | 'fenced' | 'synced'

/** The response is the name of the member's process, or false if it has not reached the goal. */
interface FenceRequest {
  readonly about: 'move-fence'
  readonly step: number
  readonly goal: FenceGoal
}

export interface MoveFencesDeps {
  readonly localMember: LocalMember
  readonly bucketSettings: Pick<BucketSettingsWriter, 'isTopologyDurable'>
  readonly conditionalLeader: Pick<ConditionalLeader, 'hasWrites'>
}

const pollMs = 5

/** Waits until every member has reached a step of a key move, and answers the same question for this node. */
export class MoveFences {
  readonly #deps: MoveFencesDeps
  #processName: string | undefined
  #sync: { readonly step: number; isDone: boolean } | undefined

  constructor(deps: MoveFencesDeps) {
    this.#deps = deps
    deps.localMember.peers.handlers.set('move-fence', (request: FenceRequest) => {
      this.#processName ??= deps.localMember.runtime.uniqueName()
      return this.#hasReached(request) && this.#processName
    })
  }

  /** Resolves to a text that changes whenever a member restarts. Throws at `deadlineMs`, or if a member is dead. */
  async await(step: number, goal: FenceGoal, deadlineMs: number): Promise<string> {
    const { localMember } = this.#deps
    const { node, runtime, peers } = localMember
    const request: FenceRequest = { about: 'move-fence', step, goal }
    const poll = async (member: number): Promise<string> => {
      for (; runtime.nowMs() < deadlineMs && !node.isClosed; await runtime.sleep(pollMs)) {
        if (member !== node.member && !localMember.livingOthers.includes(member)) break
        const name = await peers.callMember<string | false>(member, request, deadlineMs - runtime.nowMs())
        if (name) return name
      }
      throw new RequestError('CASKADE_UNAVAILABLE', `node ${member} is down or not ready, and a move needs all nodes`)
    }
    return (await Promise.all([node.member, ...node.strong!.others].map(poll))).sort().join()
  }

  #hasReached({ step, goal }: FenceRequest): boolean {
    const { localMember, bucketSettings, conditionalLeader } = this.#deps
    const { node, buckets } = localMember
    if ((node.topology?.epoch ?? 0) < step) return false
    if (goal === 'adopted') return true
    const move = buckets?.move
    if (move?.step !== step) return false
    if (goal === 'synced') return this.#isSynced(step)
    const source = move.source?.multiMaster ?? ''
    const isHeld = (key: Uint8Array): boolean => buckets!.held!.has(key)
    if (node.requests.isWriting(source, isHeld)) return false
    if (goal === 'drained') return !conditionalLeader.hasWrites(isHeld)
    return bucketSettings.isTopologyDurable && (source === '' || node.changeFeed?.hasMarks(source, isHeld) !== true)
  }

  #isSynced(step: number): boolean {
    if (this.#sync?.step !== step) {
      const sync = { step, isDone: false }
      this.#sync = sync
      // The store reports a failed fsync, and the step then fails.
      this.#deps.localMember.node.syncState().then(
        () => (sync.isDone = true),
        () => {},
      )
    }
    return this.#sync.isDone
  }
}
