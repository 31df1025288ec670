import { hostOf } from '../placement/quota-policy.js'
import type { PlacementMember } from '../placement/ring.js'
import { type Claim, loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'

/**
 * Formats a replica placement (`Claim`) as text: one line per member with its number of partitions, then the replicas
 * of all partitions.
 */
export function describeClaim(members: readonly PlacementMember[], claim: Claim): string {
  const loads = loadsOf(claim)
  const total = [...loads.values()].reduce((sum, load) => sum + load, 0)
  const sorted = members.toSorted((a, b) => a.number - b.number)
  const labels = sorted.map((member) => `${member.number} ${hostOf(member).replace('\0', '/')}`)
  const width = Math.max(0, ...labels.map(({ length }) => length))
  const lines = sorted.map(({ number }, i) => {
    const load = loads.get(number) ?? 0
    const percent = total === 0 ? 0 : (100 * load) / total
    const bar = '#'.repeat(Math.round(percent))
    return `${labels[i]!.padEnd(width)}  ${String(load).padStart(5)}  ${percent.toFixed(1).padStart(5)} %  ${bar}`
  })
  return [...lines, '', ...runsOf(claim)].join('\n')
}

function runsOf(claim: Claim): string[] {
  const runs: string[] = []
  for (let first = 0, next: number; first < claim.length; first = next) {
    next = first + 1
    while (next < claim.length && sameReplicas(claim[first]!, claim[next]!)) next++
    runs.push(`${first}${next - first > 1 ? `-${next - 1}` : ''}: ${claim[first]!.join(' ')}`)
  }
  return runs
}

const sameReplicas = (a: readonly MemberNumber[], b: readonly MemberNumber[]) =>
  a.length === b.length && a.every((member, i) => member === b[i])
