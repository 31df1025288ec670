import { invariant } from '@caskade/engine/internal'
import { sameMembers } from '../port/identity.js'
import { isReplicaOfAny, isValidNextReplicaSet, type PartitionConfigs } from '../port/partition-config.js'
import { protocolOf } from '../port/protocol.js'
import type { Bucket, Topology } from '../port/topology.js'
import { haveSameBucketReplicas, sameQuorums } from './bucket-replicas.js'
import { originOf } from './bucket-settings.js'

/**
 * Checks a topology change before it is proposed. See docs/internals/cluster/topology.md#invariants.
 *
 * `before` came from a disk or a peer, so each rule is about the step, not about either topology. A forced change
 * (`give-up`) may replace a partition's replicas outright.
 */
export function checkTopologyChange(before: Topology, next: Topology, isForced: boolean): void {
  const [was, is] = [protocolOf(before), protocolOf(next)]
  invariant(is >= was, 'the protocol must not fall from %s to %s', was, is)
  invariant(
    next.claim.length === before.claim.length && next.rows.length === before.rows.length,
    'the number of partitions must stay %s',
    before.partitions,
  )
  for (const [i, bucket] of before.buckets.entries()) checkBucket(bucket, next.buckets[i], next)
  checkMembers(before, next)
  for (const [partition, configs] of next.rows.entries())
    if (configs !== before.rows[partition]) checkConfigs(partition, before.rows[partition]!, configs, isForced)
  if (next.claim !== before.claim) checkClaim(before, next, isForced)
}

function checkBucket(before: Bucket, next: Bucket | undefined, { moves }: Topology): void {
  const { number, change } = before
  invariant(next?.number === number, 'bucket %s must keep its number, which its keys contain', number)
  if (next === before || next.change !== undefined) return
  const isFinished = change !== undefined && moves.length === 0 && sameQuorums(next, change)
  invariant(
    isFinished || sameQuorums(next, originOf(before) ?? before),
    'bucket %s must get other quorums only at the end of a change, or by taking it back',
    number,
  )
}

function checkMembers(before: Topology, { members, voters, rows, claim, moves }: Topology): void {
  const states = new Map(before.members.map(({ number, state }) => [number, state]))
  for (const { number, state } of members) {
    const was = states.get(number)
    invariant(was !== undefined || number >= before.nextMember, 'member number %s must not be used again', number)
    invariant(was !== 'removed' || state === 'removed', 'member %s must stay removed', number)
    if (state !== 'removed' || was === 'removed') continue
    const sets = [voters, ...claim, ...moves.map(({ to }) => to)]
    const isNeeded = isReplicaOfAny(rows, number) || sets.some((each) => each.includes(number))
    invariant(!isNeeded, 'member %s must not be removed while it is a replica or a voter', number)
  }
}

function checkConfigs(partition: number, before: PartitionConfigs, next: PartitionConfigs, isForced: boolean): void {
  const { term: lastTerm } = before.at(-1)!
  const { term: nextTerm } = next.at(-1)!
  invariant(nextTerm >= lastTerm, 'the term of partition %s must not fall from %s to %s', partition, lastTerm, nextTerm)
  for (const [i, { term, leader, owners, settled }] of next.entries()) {
    if (term <= lastTerm) {
      const known = before.find((each) => each.term === term)
      const isSame = known?.leader === leader && sameMembers(known.owners, owners)
      invariant(isSame, 'term %s of partition %s must keep its leader and replicas', term, partition)
      continue
    }
    invariant(owners.includes(leader), 'leader %s of partition %s must be one of its replicas', leader, partition)
    invariant(
      isForced || settled || isValidNextReplicaSet(i === 0 ? before : next.slice(0, i), owners),
      'term %s of partition %s must differ from each active configuration by at most one replica',
      term,
      partition,
    )
  }
  const settledTerm = before.findLast(({ settled }) => settled)?.term
  invariant(
    isForced || settledTerm === undefined || next.some(({ settled, term }) => settled && term >= settledTerm),
    'the committed term %s of partition %s must stay until a later one is committed',
    settledTerm,
    partition,
  )
}

function checkClaim(before: Topology, next: Topology, isForced: boolean): void {
  // A raise of `n` begins after the replicas have changed, and is taken back before they do.
  const withRecords = {
    ...next,
    buckets: before.buckets.map((each, i) => (each.n < next.buckets[i]!.n ? each : next.buckets[i]!)),
  }
  const filled = new Map(before.moves.map(({ partition, to, phase }) => [partition, phase === 'readNew' ? to : []]))
  for (const [partition, replicas] of next.claim.entries()) {
    if (sameMembers(replicas, before.claim[partition]!)) continue
    invariant(
      isForced ||
        haveSameBucketReplicas(withRecords, replicas, before.claim[partition]!) ||
        sameMembers(replicas, filled.get(partition) ?? []),
      'partition %s must get new multi-master replicas only at the end of a move',
      partition,
    )
    invariant(
      next.changedAt?.[partition] === next.epoch,
      'the replicas of partition %s must be marked as changed in epoch %s',
      partition,
      next.epoch,
    )
  }
}
