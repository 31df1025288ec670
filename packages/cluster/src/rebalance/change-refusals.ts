import { bucketNames, bucketsInUse, displayNameOf, sameQuorums } from '../coordination/bucket-replicas.js'
import { desiredReplicas } from '../coordination/two-nodes.js'
import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import { bucketOverviews } from './bucket-overview.js'
import { moveBlockers } from './move-blockers.js'

/*
 * Why an operator's change is refused while members are dead. The topology does not know who is dead, so `planChanges`
 * checks these rules before the change is proposed. Each function returns the reason, or `undefined`.
 */

function nodesText(members: readonly MemberNumber[]): string {
  return members.length === 1 ? `node ${members[0]}` : `nodes ${members.slice(0, -1).join(', ')} and ${members.at(-1)}`
}

const areDead = (members: readonly MemberNumber[]): string =>
  `${nodesText(members)} ${members.length === 1 ? 'is' : 'are'} dead`

const pronounOf = (members: readonly MemberNumber[]): string => (members.length === 1 ? 'it' : 'them')

/** Refuses to remove, drain or replace dead members (`departing`) whose partitions cannot move without them. */
export function departureRefusal(
  next: Topology,
  departing: readonly MemberNumber[],
  dead: readonly MemberNumber[],
): string | undefined {
  if (departing.length === 0) return undefined
  const { irreplaceable: members, buckets } = moveBlockers(next, dead)
  if (!members.some((member) => departing.includes(member))) return undefined
  const where = buckets.length === 0 ? 'strong partitions' : bucketNames(buckets)
  return (
    `${areDead(members)}, and may have the only copies of writes in ${where}: start ${pronounOf(members)}, ` +
    `or see what is lost with "caskade node give-up ${dead.join(' ')}"`
  )
}

/** Refuses a change of the replication factor that cannot finish, unless it takes back an unfinished one. */
export function factorRefusal(before: Topology, next: Topology, dead: readonly MemberNumber[]): string | undefined {
  const step = next.settings.replicas - before.settings.replicas
  if (step === 0 || dead.length === 0 || takesBackFactor(before, step)) return undefined
  const keeper = step < 0 ? dead.find((member) => next.target.some((replicas) => replicas.includes(member))) : undefined
  if (keeper !== undefined)
    return `node ${keeper} is dead, and would hold some of the remaining replicas: start or remove it first`
  return waitRefusal('the replication factor', next, dead)
}

/** Whether some partition has not reached the present factor, and lies in the direction of `step` from it. */
function takesBackFactor(topology: Topology, step: number): boolean {
  const { rows, claim, target } = topology
  const desired = desiredReplicas(topology)
  const liesAhead = (has: readonly MemberNumber[], wanted: readonly MemberNumber[]): boolean =>
    (has.length - wanted.length) * step > 0
  return (
    rows.some((configs, i) => configs.some(({ owners }) => liesAhead(owners, desired[i]!))) ||
    claim.some((replicas, i) => liesAhead(replicas, target[i]!)) ||
    topology.buckets.some(
      ({ n, change }) => step < 0 && n === topology.settings.replicas && change?.n === n && change.ownersMin < n,
    )
  )
}

/** Refuses to begin a change of a bucket's `n`, `r` or `w` that cannot finish, or whose interim quorums are not alive. */
export function quorumsRefusal(before: Topology, next: Topology, dead: readonly MemberNumber[]): string | undefined {
  if (dead.length === 0) return undefined
  for (const bucket of bucketsInUse(next)) {
    const old = before.buckets.find(({ number }) => number === bucket.number)
    if (bucket.change === undefined || old === undefined || sameQuorums(bucket.change, old.change ?? old)) continue
    const name = displayNameOf(next, bucket)
    const subject = bucketNames([name])
    const refusal = waitRefusal(subject, next, dead)
    if (refusal !== undefined) return refusal
    const { n, r, w, deadReplicas } = bucketOverviews(next, dead).find((each) => each.name === name)!
    if (deadReplicas.length > 0)
      return (
        `during the change, ${subject} needs r=${r} and w=${w} of ${n} replicas, but ${areDead(deadReplicas)}: ` +
        'wait until the partitions have new replicas'
      )
  }
  return undefined
}

function waitRefusal(subject: string, next: Topology, dead: readonly MemberNumber[]): string | undefined {
  const { awaited } = moveBlockers(next, dead)
  if (awaited.length === 0) return undefined
  return `a change of ${subject} cannot finish while ${areDead(awaited)}: start or remove ${pronounOf(awaited)} first`
}
