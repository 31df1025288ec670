import { takeoverFactor } from '@caskade/cluster/internal'
import { expect, test } from 'vitest'
import { measured } from './size-figures.js'
import {
  busiestLoadOf,
  cpuUsPerOp,
  cpuUsPerOpAt,
  diskOfNode,
  type MachineRequirements,
  machineRequirements,
  machinesFor,
  rateOfHotKey,
  rateOfNode,
  rewritesOf,
  scatterOf,
  simulated,
  simulatedRecordBytes,
  smallerMemories,
  type Workload,
} from './size-policy.js'

const small = { keys: 1000, opsPerSecond: 10, recordBytes: 100, pipeline: 16, replicas: 3 }
const machine = { cores: 2, memoryBytes: 64e9 }

test('the number of machines is three, or what the processors or the memory need and one more', () => {
  expect(machinesFor(small, machine)).toBe(3)
  const machines = machinesFor({ ...small, opsPerSecond: 1e6 }, machine)!
  const busiestOf = (count: number) => (1e6 / (2 * count)) * takeoverFactor(count, 2).balanced
  expect(busiestOf(machines)).toBeLessThanOrEqual(rateOfNode(16, 0))
  expect(busiestOf(machines - 1)).toBeGreaterThan(rateOfNode(16, 0))
  // A billion keys make 360 GB of replicated data, plus a quarter for the LSM tree's space amplification.
  expect(machinesFor({ ...small, keys: 1e9 }, machine)).toBe(9)
  expect(machinesFor({ ...small, keys: 1e13 }, machine)).toBeUndefined()
})

test.each([
  ['strong', 120, 1],
  ['multi-master', 171, 2 + 9 / 7],
] as const)(
  'with less memory, each lookup of a %s key costs what the benchmark has measured',
  (kind, bytes, lookups) => {
    const workload = { ...small, keys: 9e8, opsPerSecond: 1e9, kind }
    const us = cpuUsPerOpAt(workload, 10, 2)
    const rateAt = (addedUs: number, kib: number) => {
      const ops = (18 * rateOfNode(16, (bytes * 3e8) / 2, 3, kind) * us) / (us + lookups * addedUs)
      const readBytesPerSecond = expect.closeTo((Math.round(ops) * lookups * kib * 1024) / 9, -1)
      return { opsPerSecond: Math.round(ops), readBytesPerSecond }
    }
    expect(smallerMemories(workload, 10, 2)).toEqual([
      {
        memoryBytes: (bytes * 3e8) / 2,
        uniform: rateAt(measured.halfUniformUs, measured.halfUniformKib),
        zipf: rateAt(measured.halfZipfUs, measured.halfZipfKib),
      },
      {
        memoryBytes: (bytes * 3e8) / 4,
        uniform: rateAt(measured.quarterUniformUs, measured.quarterUniformKib),
        zipf: rateAt(measured.quarterZipfUs, measured.quarterZipfKib),
      },
    ])
  },
)

test('less memory serves no more than was asked for, and leaves each node 1 GiB', () => {
  const ratesOf = (keys: number) => smallerMemories({ ...small, keys }, 3, 2).map(({ zipf }) => zipf.opsPerSecond)
  expect([3e7, 4e7, 8e7].map(ratesOf)).toEqual([[], [10], [10, 10]])
})

test('the replication factor sets the fewest machines, the copies, the traffic and the backlog', () => {
  const factors = [1, 3, 5]
  expect(factors.map((replicas) => machinesFor({ ...small, replicas }, machine))).toEqual(factors)
  const backlog = { seconds: 1, bytesMax: 1e9 }
  const needs = factors.map((replicas) =>
    machineRequirements({ ...small, keys: 1e9, opsPerSecond: 1000, backlog, replicas }, 10),
  )
  // Each copy of the data takes 120 GB. The 1, 3 or 5 copies are spread over the 10, 9 or 8 machines that remain after
  // the tolerated failures.
  const dataOf = ({ diskBytes, backlogDiskBytes }: MachineRequirements) =>
    Math.round((diskBytes - backlogDiskBytes - 2 ** 30) / 2.25e9)
  expect(needs.map(dataOf)).toEqual([12, 40, 75])
  expect(needs.map((each) => each.backlogDiskBytes)).toEqual([0, 2 * 60 * 120, 2 * 120 * 120])
  expect(needs.map((each) => each.networkBytesPerSecond)).toEqual([16_000, 39_112, 68_000])
})

test('more replicas need more cores, for their copies and for a second dead machine', () => {
  const [one, three, five] = [1, 3, 5].map(
    (replicas) => machineRequirements({ ...small, opsPerSecond: 1e6, replicas }, 10).cores,
  )
  expect(one).toBeLessThan(three!)
  expect(five).toBeGreaterThan(three!)
  expect(takeoverFactor(4, 2, 1024, 1).balanced).toBe(1)
  expect(takeoverFactor(5, 1, 1024, 5).balanced).toBeCloseTo(5 / 3, 1)
})

test('no machine has more than one copy of the records', () => {
  const workload = { ...small, keys: 1e9 }
  expect(machineRequirements(workload, 3).diskBytes).toBe(machineRequirements(workload, 4).diskBytes)
})

test('a pipeline between two measured ones counts as the shorter', () => {
  const us = (pipeline: number) => cpuUsPerOp(pipeline, 0)
  expect([15, 63, 1000].map(us)).toEqual([1, 16, 64].map(us))
})

test('larger nodes compact more, so the same load needs more cores', () => {
  const coresFor = (keys: number) => machineRequirements({ ...small, keys, opsPerSecond: 2e6 }, 10).cores
  expect(coresFor(1e10)).toBeGreaterThan(coresFor(1e6))
})

test('rewrites are those of the simulation at its sizes, and lie between them elsewhere', () => {
  const rewrites = (records: number) => rewritesOf(records * simulatedRecordBytes)
  for (const [records, expected] of simulated) expect(rewrites(records)).toBeCloseTo(expected)
  expect(rewrites(0)).toBe(simulated[0]![1])
  expect(rewrites(Math.sqrt(1e8 * 2e8))).toBeCloseTo((rewrites(1e8) + rewrites(2e8)) / 2)
  expect(rewrites(1e9)).toBeGreaterThan(rewrites(5e8))
})

test.each([
  [0, 256],
  [5, 273.5],
  [512, 2048],
  [1536, 5632],
  [2048, 7168],
  [2560, 7168],
  [4096, 10_240],
])('a node with %i MiB of data needs %d MiB of disk', (data, disk) => {
  expect(diskOfNode(data * 2 ** 20)).toBe(disk * 2 ** 20)
})

test('the disk has room for twice the writes that an absent machine misses, up to the limit', () => {
  const addedBy = (seconds: number, bytesMax: number) =>
    machineRequirements({ ...small, backlog: { seconds, bytesMax } }, 3).diskBytes -
    machineRequirements(small, 3).diskBytes
  expect(addedBy(600, 1e9)).toBe(2 * 3 * 120 * 600)
  expect(addedBy(Number.POSITIVE_INFINITY, 1e9)).toBe(2e9)
})

test.each([
  ['strong', 'redis', 16, measured.pipelineShare],
  ['strong', 'http', 100, measured.pipelineShare],
  ['strong', 'http', 1, measured.singleShare],
  ['multi-master', 'redis', 16, measured.bucketPipelineShare],
  ['multi-master', 'redis', 15, measured.bucketSingleShare],
  ['multi-master', 'http', 1, measured.bucketSingleShare],
] as const)('two of three machines serve a load within its own share of a core: %s, %s, %i keys', (...load) => {
  const [kind, protocol, pipeline, share] = load
  const workload = { ...small, keys: measured.nodeRecords, kind, protocol, pipeline }
  const perSecond = (1e6 * share) / cpuUsPerOpAt(workload, 3, 1)
  const coresFor = (nodes: number) => machineRequirements({ ...workload, opsPerSecond: nodes * perSecond }, 3).cores
  expect([coresFor(1.99), coresFor(2.01)]).toEqual([1, 2])
})

test('a neighbour on the circle keeps a fifth of the writes of ten machines for an absent one', () => {
  const workload = { ...small, opsPerSecond: 1000, backlog: { seconds: 1, bytesMax: 1e9 } }
  expect(machineRequirements(workload, 10).backlogDiskBytes).toBe(2 * 60 * 120)
})

test('a multi-master bucket needs more cores, memory and network, and keeps hints in place of a backlog', () => {
  const workload = { ...small, keys: 1e9, opsPerSecond: 1e6, backlog: { seconds: 600, bytesMax: 1e10 } }
  const [strong, bucket] = [
    machineRequirements(workload, 10),
    machineRequirements({ ...workload, kind: 'multi-master' }, 10),
  ]
  expect(bucket.cores).toBeGreaterThan(strong.cores)
  expect(bucket.memoryBytes).toBeGreaterThan((171 / 120) * 1.25 * 40e9)
  expect(bucket.networkBytesPerSecond).toBeCloseTo((1e6 * 3.6 * 211) / 9, -1)
  expect(bucket.backlogDiskBytes).toBe(bucket.cores * 2 ** 29)
})

test('the key index of a multi-master bucket needs disk space, but no memory', () => {
  const needs = (kind: 'strong' | 'multi-master', keyBytes?: number) =>
    machineRequirements({ ...small, keys: 9e8, recordBytes: 100, kind, keyBytes }, 10)
  const [short, long] = [needs('multi-master'), needs('multi-master', 64)]
  expect([long.diskBytes - short.diskBytes, long.memoryBytes]).toEqual([3e8 * 40 * 2.25, short.memoryBytes])
  expect(short.diskBytes).toBe(3e8 * (171 + 24 + 16) * 2.25 + short.cores * 2 ** 30)
  expect([needs('multi-master', 500), needs('strong', 64)]).toEqual([needs('multi-master', 100), needs('strong')])
})

const anyOfThree = { entryNodes: 3 }

test('requests to any of three nodes cost what was measured, and more where more are forwarded', () => {
  const addedUs = (clients: object) => cpuUsPerOp(16, 0, 3, 'strong', clients) - cpuUsPerOp(16, 0)
  expect(addedUs(anyOfThree)).toBeCloseTo(measured.pipeline16Us * (measured.anyNodePipeline16Times - 1), 0)
  expect(addedUs({ entryNodes: 2 })).toBeCloseTo(0.75 * addedUs(anyOfThree), 0)
  const unreplicated = { ...small, replicas: 1 }
  expect(machineRequirements({ ...unreplicated, routing: 'any' }, 1)).toEqual(machineRequirements(unreplicated, 1))
})

test('on very many nodes, a forwarded key also costs as much as a command without a pipeline', () => {
  const us = (pipeline: number, entryNodes: number) => cpuUsPerOp(pipeline, 0, 3, 'strong', { entryNodes })
  for (const pipeline of [1, 16, 64])
    expect(us(pipeline, 1e6), `${pipeline}`).toBeCloseTo(us(1, 1) + 1.5 * (us(pipeline, 3) - us(pipeline, 1)), 0)
})

test.each([
  [1, 60, 0],
  [16, 2, 0],
  [16, 3, 0],
  [2, 6, 0.5],
  [16, 60, 0.86],
  [100, 60, 0.47],
])('batches of %i keys at any of %i nodes lose %d of their benefit', (batch, nodes, scatter) => {
  expect(scatterOf(batch, nodes)).toBeCloseTo(scatter)
})

test.for([false, true])('each further node makes forwarded batches more expensive, HTTP: %s', (isHttp) => {
  const us = (entryNodes: number) => cpuUsPerOp(100, 0, 3, 'strong', { isHttp, entryNodes })
  // The share of forwarded keys hardly grows here, so this is the cost of their messages.
  for (const nodes of [30, 60, 120]) expect(us(2 * nodes)).toBeGreaterThan(us(nodes) + 1)
})

test.each(['strong', 'multi-master'] as const)(
  'the leader of a hot key has 1 − p + N p k times the uniform load: %s',
  (kind) => {
    const k = measured.hotKeyTimes
    const loadOf = (hottestShare: number, takeover?: number) =>
      busiestLoadOf({ ...small, kind, hottestShare }, 10, 6, takeover)
    for (const p of [0, 0.042, 0.3, 1]) expect(loadOf(p)).toBeCloseTo(1 - p + 60 * p * k)
    expect(loadOf(0.1, 1.2)).toBeCloseTo(0.9 * 1.2 + 6 * k)
  },
)

test('a hot key never lowers the estimate, and its own rate does not depend on the replicas', () => {
  expect(busiestLoadOf({ ...small, replicas: 1, hottestShare: 0.5 }, 1, 1)).toBe(1)
  expect(rateOfHotKey({ ...small, replicas: 5 }, 10, 1)).toBe(rateOfHotKey({ ...small, replicas: 1 }, 10, 1))
})

test('a hot key needs the fewest cores that leave its leader enough time, and no cluster serves a hotter one', () => {
  const workload = { ...small, opsPerSecond: 1e6, hottestShare: 0.02 }
  const { cores } = machineRequirements(workload, 10)
  const busiestOf = (count: number) =>
    1e6 * ((0.98 * takeoverFactor(10, count).balanced) / (10 * count) + 0.02 * measured.hotKeyTimes)
  expect(busiestOf(cores)).toBeLessThanOrEqual(rateOfNode(16, 0))
  expect(busiestOf(cores - 1)).toBeGreaterThan(rateOfNode(16, 0))
  expect(machinesFor({ ...workload, hottestShare: rateOfHotKey(workload, 10, 1) / 1e6 }, machine)).toBeUndefined()
})

test('single keys over HTTP add the measured share to the Redis port', () => {
  const addedUs = (kind: Workload['kind']) =>
    cpuUsPerOp(1, 0, 3, kind, { ...anyOfThree, isHttp: true }) - cpuUsPerOp(1, 0, 3, kind, anyOfThree)
  const { pipeline1Us, anyNodePipeline1Times, httpSingleTimes, bucketPipeline1Times, bucketHttpSingleTimes } = measured
  expect(addedUs('strong')).toBeCloseTo(pipeline1Us * anyNodePipeline1Times * (httpSingleTimes - 1), 0)
  expect(addedUs('multi-master')).toBeCloseTo(
    pipeline1Us * bucketPipeline1Times * Math.max(0, bucketHttpSingleTimes - 1),
    0,
  )
})

test('multi-master keys cost more at the leaders, but single HTTP requests at any node about the same', () => {
  const times = (clients: object) =>
    cpuUsPerOp(1, 0, 3, 'multi-master', clients) / cpuUsPerOp(1, 0, 3, 'strong', clients)
  expect(times({})).toBeCloseTo(measured.bucketPipeline1Times, 1)
  // Nine nodes measure 1.07: see docs/internals/sizing-model.md#multi-master-buckets.
  expect(Math.abs(times({ isHttp: true, entryNodes: 9 }) - 1.07)).toBeLessThan(0.1)
})

test.for(['strong', 'multi-master'] as const)('larger HTTP batches cost less for each key, up to 100: %s', (kind) => {
  for (const replicas of [1, 3, 5]) {
    const us = (batch: number) => cpuUsPerOp(batch, 0, replicas, kind, { ...anyOfThree, isHttp: true })
    for (const batch of [1, 2, 10]) expect(us(2 * batch)).toBeLessThan(us(batch))
    expect(us(1000)).toBe(us(100))
    expect(us(100)).toBeGreaterThanOrEqual(cpuUsPerOp(16, 0, replicas, kind, anyOfThree))
  }
})

test('forwarding and HTTP add to the network traffic', () => {
  const bytes = (more: Partial<Workload>) =>
    machineRequirements({ ...small, opsPerSecond: 9, ...more }, 10).networkBytesPerSecond
  expect(bytes({ routing: 'any' }) - bytes({})).toBeCloseTo(1.8 * 160, -0.5)
  expect(bytes({ protocol: 'http', pipeline: 100 }) - bytes({})).toBeCloseTo(44, -0.5)
})
