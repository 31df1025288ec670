import { createTopology } from '../coordination/create-topology.js'
import type { MemberNumber } from '../port/identity.js'
import type { PartitionConfigs } from '../port/partition-config.js'
import { lww } from '../port/resolution.js'
import type { Bucket, Member, Move, Topology } from '../port/topology.js'

/*
 * A short notation for the topologies in tables of cases. Members have one digit, so '124' is a replica set.
 * A configuration is LEADER:REPLICAS, with '?' while it is not settled: '1:123 2:1234?' has the terms 1 and 2.
 */
export interface Sketch extends Partial<Omit<Topology, 'members' | 'rows' | 'claim' | 'target' | 'voters'>> {
  /** Number of members. Default: 5. */
  readonly nodes?: number
  /** What differs from a member that is up, on its own host, without a zone. */
  readonly members?: Readonly<Record<MemberNumber, Partial<Member>>>
  /** Each partition's configurations. Default: one partition with '1:123'. */
  readonly rows?: readonly string[]
  /** Default: the replicas of the latest configurations. */
  readonly claim?: readonly string[]
  /** Default: `claim`. */
  readonly target?: readonly string[]
  /** Default: '123'. */
  readonly voters?: string
}

export const digits = (text: string): MemberNumber[] => [...text].map(Number)
export const hexId = (number: number): string => number.toString(16).padStart(16, '0')

export const configsOf = (text: string): PartitionConfigs =>
  text.split(' ').map((each, i) => {
    const [leader, owners] = each.replace('?', '').split(':') as [string, string]
    return { term: i + 1, leader: Number(leader), owners: digits(owners), settled: !each.endsWith('?') }
  })

export function sketch({
  nodes = 5,
  members,
  rows = ['1:123'],
  claim,
  target,
  voters = '123',
  ...rest
}: Sketch = {}): Topology {
  const numbers = Array.from({ length: nodes }, (_, i) => i + 1)
  const all = numbers.map((number) => ({ id: hexId(number), host: `host${number}`, zone: '', address: '' }))
  const { circle: _, ...plain } = createTopology({ nodes: all, partitions: 1 })
  const configs = rows.map(configsOf)
  const claimed = claim?.map(digits) ?? configs.map((each) => each.at(-1)!.owners)
  return {
    ...plain,
    members: plain.members.map((member) => ({ ...member, ...members?.[member.number] })),
    partitions: claimed.length,
    rows: configs,
    claim: claimed,
    target: target?.map(digits) ?? claimed,
    changedAt: claimed.map(() => 1),
    voters: digits(voters),
    ...rest,
  }
}

export const bucketOf = (n: number, r: number, w: number, fields: Partial<Bucket> = {}): Bucket => ({
  name: 'b',
  number: 1,
  n,
  r,
  w,
  resolution: lww,
  ...fields,
})

export const moveOf = (to: string, phase: Move['phase'], partition = 0): Move => ({ partition, to: digits(to), phase })
