import type { multiMasterBugs } from '@caskade/cluster/testing'
import { unnoticedOldCopy } from '../faults/rollback.js'
import { withAlteredBuckets } from './altering-policy.js'
import { rottingBesideLostNode, uncovering, writingIsolated } from './damage-plans.js'
import { fillingReplica, missingWrites, readingUnsynced } from './path-plans.js'
import type { Plan, PlannedOperation } from './plan.js'
import { growingAfterWrongClocks, rollingBack } from './rollback-plans.js'
import { drawPlan } from './swarm-policy.js'

interface BugCase {
  readonly bug: keyof typeof multiMasterBugs
  /** The search begins with this seed, which has found the bug before. */
  readonly seed: number
  readonly nodes: number
  /** Only these kinds of faults are used. Absent: all. */
  readonly faults?: readonly string[]
  /** Every run has all of these faults. */
  readonly always?: true
  readonly aim?: (plan: Plan) => Plan
}

const each =
  (aim: (operation: PlannedOperation) => PlannedOperation) =>
  (plan: Plan): Plan => ({ ...plan, operations: plan.operations.map(aim) })

/** All clients use the same two keys. */
const contended = each((operation) => ({
  ...operation,
  keys: [operation.keys[0]!.replace(/\d+/, (index) => String(Number(index) % 2))],
}))
const slowDisks = (plan: Plan): Plan => ({ ...plan, syncMs: [20, 300] })

/** An owner is down while keys are deleted, and reads them as soon as it is back. */
function deleting(plan: Plan): Plan {
  const bucket = { name: 'lww', rule: 'lww', n: 3, r: 2, w: 2 } as const
  const operations = busy(plan, { count: 30, clients: 30, keys: 1, thinkMaxMs: 1 }).operations.map(
    (operation, index): PlannedOperation => ({
      ...operation,
      bucket,
      keys: [`key${Math.floor(index / 3)}`],
      kind: (['put', 'delete', 'get'] as const)[index % 3]!,
      thinkMs: [0, 4000, 11_505][index % 3]!,
      coordinator: index % 3,
      expiresInMs: 0,
    }),
  )
  const faults = [{ kind: 'crash', atMs: 1500, durationMs: 10_500, details: { node: 2 } }]
  const repair = { repairIntervalMs: 2000, tombstoneGraceMs: 200 }
  return slowDisks({ ...plan, buckets: [bucket], operations, faults, repair, healAtMs: 13_000, latencyMs: [0.2, 3] })
}

/** Replaces r and w of every bucket. */
const withQuorums = (plan: Plan, r: number, w: number): Plan => ({
  ...plan,
  buckets: plan.buckets.map((bucket) => ({ ...bucket, r, w })),
  operations: plan.operations.map((operation) => ({ ...operation, bucket: { ...operation.bucket, r, w } })),
})

/** Replaces the operations by alternating reads and writes of a few keys, with many clients. */
function busy(plan: Plan, shape: { count: number; clients: number; keys: number; thinkMaxMs: number }): Plan {
  const { count, clients, keys, thinkMaxMs } = shape
  const operations = Array.from(
    { length: count },
    (_, number): PlannedOperation => ({
      ...plan.operations[number % plan.operations.length]!,
      number,
      client: number % clients,
      kind: number % 2 === 0 ? 'get' : 'put',
      keys: [`key${(5 * (number >> 4) + number) % keys}`],
      level: 'quorum',
      attempts: 1,
      timeoutMs: 1000,
      thinkMs: (37 * number) % thinkMaxMs,
    }),
  )
  return { ...plan, operations }
}

/**
 * Three nodes join a cluster of four. Meanwhile one old owner after the other is cut off for a while, and answers reads
 * alone.
 */
function growing(plan: Plan): Plan {
  const join = (atMs: number) => ({ kind: 'join', atMs, durationMs: 1, details: {} })
  const cut = (_: unknown, second: number) => ({
    kind: 'partition-full',
    atMs: 1000 * (second + 1),
    durationMs: 900,
    details: { side: [1 + (second % 3)] },
  })
  const faults = [500, 600, 700].map(join).concat(Array.from({ length: 9 }, cut))
  const shaped = busy(plan, { count: 1200, clients: 40, keys: 24, thinkMaxMs: 500 })
  return withQuorums({ ...shaped, faults, healAtMs: 12_000 }, 1, 3)
}

/**
 * Of two owners one is down, and the other then loses its disk. So hints have the only copies of some writes, and they
 * are sent over an unreliable network.
 */
function hinting(plan: Plan): Plan {
  const noise = { loss: 0.3, duplicate: 0, reorder: 0, delay: 0, delayMs: 0 }
  const faults = [
    { kind: 'crash', atMs: 300, durationMs: 5000, details: { node: 4 } },
    { kind: 'disk-lost', atMs: 5000, durationMs: 6000, details: { node: 3 } },
    { kind: 'loss', atMs: 5000, durationMs: 6000, details: { nodes: [4], noise } },
  ]
  const bucket = { name: 'siblings', rule: 'siblings', n: 2, r: 1, w: 2 } as const
  const operations = busy(plan, { count: 80, clients: 80, keys: 80, thinkMaxMs: 3000 }).operations.map(
    (operation): PlannedOperation => ({
      ...operation,
      bucket,
      kind: 'put',
      level: 'eventual',
      coordinator: 3,
      expiresInMs: 0,
    }),
  )
  return { ...plan, buckets: [bucket], operations, faults, healAtMs: 12_000, latencyMs: [0.2, 3], syncMs: [0.1, 0.5] }
}

/** Three administrators at a time change the voters, over slow links. */
function rivalling(plan: Plan): Plan {
  const { seed, nodes } = plan
  const rival = (round: number, index: number) => {
    const first = seed + 5 * round + 3 * index
    const chosen = (seed + round) % 2 === 0 ? [first, first + 1, first + 2] : [first]
    return {
      chosen: chosen.map((each) => each % nodes),
      id: `00000000000000${round}${index}`,
      through: (round + 2 * index) % nodes,
    }
  }
  const faults = Array.from({ length: 8 }, (_, round) => ({
    kind: 'voters',
    atMs: 500 + 400 * round,
    durationMs: 1,
    details: { rivals: [0, 1, 2].map((index) => rival(round, index)) },
  }))
  return { ...plan, faults, latencyMs: [20, 120], operations: plan.operations.slice(0, 40) }
}

/** Clients of a `siblings` bucket whose timeouts are much shorter than those of the nodes. */
function retried(plan: Plan): Plan {
  const shaped = withQuorums(busy(plan, { count: 300, clients: 16, keys: 12, thinkMaxMs: 500 }), 2, 2)
  const bucket = { ...shaped.buckets[0]!, name: 'siblings', rule: 'siblings' } as const
  const operations = shaped.operations.map((operation) => ({ ...operation, bucket, timeoutMs: 300, attempts: 4 }))
  return { ...shaped, operations, buckets: [bucket], latencyMs: [20, 120] }
}

/** While a node is down, others join and partitions move. As soon as it is back, it reads from the former owners. */
function returning(plan: Plan): Plan {
  const [returned, returnsAtMs, warmUpMs] = [5, 14_000, 500]
  const faults = [
    { kind: 'crash', atMs: 1500, durationMs: returnsAtMs - 1500, details: { node: returned } },
    ...[1600, 1700, 1800].map((atMs) => ({ kind: 'join', atMs, durationMs: 1, details: {} })),
  ]
  const operations = busy(plan, { count: 160, clients: 160, keys: 40, thinkMaxMs: 1 }).operations.map(
    (operation, index): PlannedOperation => ({
      ...operation,
      bucket: plan.buckets[0]!,
      kind: index < 80 ? 'put' : 'get',
      expiresInMs: 0,
      thinkMs: index < 80 ? 0 : returnsAtMs - warmUpMs + 5,
      coordinator: returned,
    }),
  )
  return withQuorums({ ...plan, operations, faults, healAtMs: 16_000, latencyMs: [20, 30], syncMs: [0.1, 0.5] }, 1, 3)
}

/** A node returns with an empty disk, and at once reads alone what all replicas have acknowledged. */
function readingEmptyDisk(plan: Plan): Plan {
  const operations = busy(plan, { count: 150, clients: 150, keys: 1, thinkMaxMs: 1 }).operations.map(
    (operation, index): PlannedOperation => ({
      ...operation,
      bucket: plan.buckets[0]!,
      kind: index === 0 ? 'put' : 'get',
      expiresInMs: 0,
      thinkMs: index === 0 ? 600 : 2000 + 10 * index,
      coordinator: 0,
    }),
  )
  const faults = [{ kind: 'disk-lost', atMs: 2000, durationMs: 500, details: { node: 0 } }]
  return withQuorums({ ...plan, operations, faults, healAtMs: 6000, latencyMs: [20, 60], syncMs: [0.1, 0.5] }, 1, 3)
}

/** Fills one partition, then writes one of its keys all the time, so that owners always differ in it. */
function onePartition(plan: Plan): Plan {
  const bucket = { name: 'lww', rule: 'lww', n: 3, r: 2, w: 2 } as const
  const operations = busy(plan, { count: 900, clients: 8, keys: 1, thinkMaxMs: 50 }).operations.map(
    (operation): PlannedOperation => ({
      ...operation,
      bucket,
      kind: 'put',
      keys: [`{one}${Math.min(operation.number, 150)}`],
      ifAbsent: false,
      expiresInMs: 0,
    }),
  )
  return { ...plan, buckets: [bucket], operations, healAtMs: 20_000, latencyMs: [20, 60], syncMs: [0.1, 0.5] }
}

const alone = { nodes: [0], isCold: true, othersDownMs: 1500 }
const twoCopies = { nodes: [0, 1], isCold: true, othersDownMs: 0 }

/** Generations are too rare to reveal the copy of a running node. */
function rollingBackUnnoticed(plan: Plan): Plan {
  const aimed = rollingBack(plan, { nodes: [0], isCold: false }, unnoticedOldCopy)
  return { ...aimed, repair: { ...aimed.repair, generationIntervalMs: 60_000 } }
}

export const bugCases: BugCase[] = [
  { bug: 'bucket-altered-at-once', seed: 4, nodes: 4, faults: ['delay'], always: true, aim: withAlteredBuckets },
  {
    bug: 'whole-partition-scanned',
    seed: 4,
    nodes: 3,
    faults: [],
    aim: onePartition,
  },
  { bug: 'sibling-dropped-on-merge', seed: 1, nodes: 4, faults: ['loss', 'delay'], always: true, aim: contended },
  {
    bug: 'read-repair-without-write-back',
    seed: 16,
    nodes: 4,
    faults: ['loss', 'delay', 'partition-full'],
    always: true,
    aim: (plan) => withQuorums(busy(plan, { count: 600, clients: 16, keys: 3, thinkMaxMs: 500 }), 2, 2),
  },
  { bug: 'late-reply-counted', seed: 22, nodes: 4, faults: ['pause', 'delay'] },
  { bug: 'ack-before-write', seed: 6, nodes: 3, faults: ['crash-on-ack'], always: true, aim: slowDisks },
  { bug: 'ballot-reused', seed: 4, nodes: 5, faults: ['voters', 'leave'] },
  {
    bug: 'replica-overwrites',
    seed: 2,
    nodes: 4,
    faults: ['loss', 'delay', 'partition-full'],
    always: true,
    aim: contended,
  },
  {
    bug: 'hint-counts-strictly',
    seed: 2,
    nodes: 5,
    faults: ['partition-full', 'partition-one-way'],
    always: true,
    aim: contended,
  },
  { bug: 'wall-clock-stamps', seed: 19, nodes: 3, faults: ['clock-jump'], always: true, aim: contended },
  { bug: 'chosen-by-new-voters-only', seed: 1, nodes: 9, faults: [], aim: rivalling },
  {
    bug: 'acceptor-answers-early',
    seed: 3,
    nodes: 3,
    faults: ['voters', 'power-cut', 'crash-on-adopt'],
    always: true,
    aim: slowDisks,
  },
  {
    bug: 'epoch-not-bumped',
    seed: 11,
    nodes: 3,
    faults: ['crash', 'crash-many', 'power-cut'],
    always: true,
    aim: (plan) => contended(slowDisks(plan)),
  },
  {
    bug: 'tombstone-collected-by-age',
    seed: 2,
    nodes: 3,
    faults: [],
    aim: deleting,
  },
  { bug: 'life-not-new', seed: 1, nodes: 3, faults: [], aim: readingEmptyDisk },
  { bug: 'quorum-in-new-set-only', seed: 1, nodes: 4, faults: [], aim: growing },
  { bug: 'retry-minted-twice', seed: 1, nodes: 5, faults: ['loss', 'delay', 'pause'], always: true, aim: retried },
  { bug: 'epoch-unchecked', seed: 4, nodes: 6, faults: [], aim: returning },
  { bug: 'hint-forgotten-when-sent', seed: 1, nodes: 5, faults: [], aim: hinting },
  { bug: 'repair-never-removes', seed: 1, nodes: 3, faults: [], aim: uncovering },
  { bug: 'unconfirmed-value-served', seed: 1, nodes: 4, faults: [], aim: (plan) => uncovering(plan, 'dead') },
  { bug: 'absence-confirmed-without-repair', seed: 1, nodes: 3, faults: [], aim: writingIsolated },
  { bug: 'fences-of-peers-ignored', seed: 1, nodes: 3, faults: [], aim: growingAfterWrongClocks },
  { bug: 'epoch-continued', seed: 1, nodes: 3, faults: [], aim: (plan) => rollingBack(plan, alone, unnoticedOldCopy) },
  { bug: 'old-copy-unnoticed', seed: 1, nodes: 3, faults: [], aim: (plan) => rollingBack(plan, twoCopies) },
  { bug: 'read-keeps-purged-value', seed: 1, nodes: 3, faults: [], aim: rollingBackUnnoticed },
  { bug: 'block-answered-before-sync', seed: 4, nodes: 3, faults: ['crash-on-ack'], always: true, aim: slowDisks },
  { bug: 'differing-replica-counted', seed: 1, nodes: 3, faults: [], aim: missingWrites },
  { bug: 'unsynced-local-record-counted', seed: 1, nodes: 3, faults: [], aim: readingUnsynced },
  { bug: 'siblings-not-replaced-again', seed: 1, nodes: 3, faults: [], aim: missingWrites },
  { bug: 'differing-leaf-trusted', seed: 1, nodes: 3, faults: [], aim: missingWrites },
  { bug: 'root-not-computed-again', seed: 1, nodes: 3, faults: ['partition-full'] },
  { bug: 'run-counts-unsynced-write', seed: 1, nodes: 3, faults: ['crash-on-ack'], always: true, aim: slowDisks },
  { bug: 'run-ignores-exceptions', seed: 1, nodes: 3, faults: [], aim: missingWrites },
  { bug: 'failed-batch-changes-leaves', seed: 1, nodes: 3, faults: [], aim: fillingReplica },
  {
    bug: 'blind-batch-answered-before-sync',
    seed: 1,
    nodes: 3,
    faults: ['crash-on-ack'],
    always: true,
    aim: slowDisks,
  },
  { bug: 'refetch-waits-for-dead-owner', seed: 1, nodes: 4, faults: [], aim: rottingBesideLostNode },
]

export function aimedPlan({ nodes, faults, always, aim = (plan) => plan }: BugCase, seed: number): Plan {
  const chosen = faults === undefined ? {} : { faults }
  return aim(drawPlan({ seed, nodes, strong: false, ...chosen, ...(always ? { faultChance: 1 } : {}) }))
}
