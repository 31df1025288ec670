import type { CheckRequest, EntriesRequest, EntriesResponse, IndexQuorum } from '@caskade/cluster/internal'
import { type DeferrableRequest, retryUntilSorted } from '../../member/deferrable-request.js'
import type { LocalMember } from '../../member/local-member.js'

type Member = Pick<LocalMember, 'runtime' | 'peers'>

/** Sends a request about an index to a replica, which may be this node. Resolves to `undefined` without a response. */
export const askReplica = <Response>(
  { runtime, peers }: Member,
  member: number,
  request: EntriesRequest | CheckRequest,
  timeoutMs?: number,
): Promise<Response | undefined> =>
  retryUntilSorted(runtime, (canWait) =>
    peers.callMember<Response | null>(member, { ...request, canWait } as typeof request & DeferrableRequest, timeoutMs),
  )

/**
 * Asks all live replicas at once, and resolves to whether their responses are enough. Unless it `waitsForAll`, it does so
 * as soon as they are.
 */
export function gatherEntries(
  localMember: Member,
  quorum: IndexQuorum,
  request: EntriesRequest,
  timeoutMs: number,
  waitsForAll = false,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let left = quorum.members.length
    const onResponse = (member: number, response: EntriesResponse | undefined): void => {
      if (left === 0) return
      if (response !== undefined) quorum.add(member, response)
      const { isComplete } = quorum
      left = isComplete && !waitsForAll ? 0 : left - 1
      if (left === 0) resolve(isComplete)
    }
    if (left === 0) resolve(false)
    for (const member of quorum.members)
      askReplica<EntriesResponse>(localMember, member, request, timeoutMs).then(
        (response) => onResponse(member, response),
        reject,
      )
  })
}
