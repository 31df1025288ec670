import { expect, test } from 'vitest'
import { lww } from '../port/resolution.js'
import { Command } from '../strong/commands/command.js'
import { defaultStrongConfig, type StrongConfig } from '../strong/journal/strong-deps.js'
import { CoordinatedCluster } from '../testing/coordinated-cluster.js'

/** A simulated cluster whose first node gets `rate` reads per second. */
function loadedCluster(nodes: number, partitions: number, rate: number, config: Partial<StrongConfig> = {}) {
  const cluster = new CoordinatedCluster(nodes, {
    partitions,
    strong: true,
    config: { ...defaultStrongConfig, isPassUnlimited: true, ...config },
  })
  const seen = { failures: 0, handOversMax: 0 }
  const asker = {
    answered: (_: number, outcome: string) => {
      if (outcome !== 'ok') seen.failures++
    },
  }
  const submit = (partition: number, key = new Uint8Array()): void =>
    cluster
      .node(1)
      .strong!.submit(new Command(asker, 0, partition, key, key.length > 0, cluster.nowMs + 5000), cluster.now)
  let reads = 0
  const run = (ms: number): void => {
    for (let i = 0; i < ms; i += 20) {
      const before = cluster.node(1).topology!.rows
      for (let j = 0; j < rate / 50; j++) submit((reads++ * 397) % partitions)
      cluster.run(20)
      const { rows } = cluster.node(1).topology!
      if (rows === before) continue
      const handed = before.filter((old, p) => old.at(-1)!.leader === 1 && rows[p]!.at(-1)!.leader !== 1)
      seen.handOversMax = Math.max(seen.handOversMax, handed.length)
    }
  }
  const isEven = (size: number): boolean => {
    const { rows, target } = cluster.node(1).topology!
    const isPlaced = rows.every(
      ([partitionConfig], p) => partitionConfig!.owners.join() === target[p]!.toSorted().join(),
    )
    const led = Array.from(
      { length: size },
      (_, i) => rows.filter(([partitionConfig]) => partitionConfig!.leader === i + 1).length,
    )
    return isPlaced && Math.min(...led) >= Math.floor(partitions / size)
  }
  /** Starts these nodes, and returns the number of seconds until all nodes have their share of the partitions. */
  const secondsToAdd = (...numbers: number[]): number => {
    const beganMs = cluster.nowMs
    for (const number of numbers) cluster.start(number)
    while (!isEven(numbers.at(-1)!) && cluster.nowMs - beganMs < 600_000) run(200)
    expect([isEven(numbers.at(-1)!), seen.failures]).toEqual([true, 0])
    return (cluster.nowMs - beganMs) / 1000
  }
  cluster.run(3000)
  return { cluster, seen, submit, run, secondsToAdd }
}

/**
 * Returns the seconds that it takes to add a fourth node to a cluster of three. For comparison: at the configured rate
 * for copying partitions (`passBytesPerSecond`), one scan of the test's records takes about 20 seconds.
 */
function secondsForFourthNode(rate: number, config: Partial<StrongConfig> = {}, frameMs = 1): number {
  const { cluster, submit, run, secondsToAdd } = loadedCluster(3, 16, rate, { passBytesPerSecond: 1000, ...config })
  for (let i = 0; i < 480; i++) submit(i % 16, Uint8Array.of(i % 16, 1 + (i >> 4)))
  run(5000)
  cluster.frameMs = frameMs
  return secondsToAdd(4)
}

test('a move exceeds the base rate unless that is a limit, and light load hardly slows it', () => {
  const idle = secondsForFourthNode(0)
  expect(idle).toBeLessThan(10)
  expect(secondsForFourthNode(200)).toBeLessThan(1.5 * idle)
  expect(secondsForFourthNode(0, { isPassUnlimited: false })).toBeGreaterThan(17)
})

test('a move gives way when round trips rise above the target, and still ends', () => {
  expect(secondsForFourthNode(200, { moveLatencyMs: 5 }, 6)).toBeGreaterThan(40)
  expect(secondsForFourthNode(200, { moveLatencyMs: 50 }, 6)).toBeLessThan(10)
})

test('with clients and 1,024 partitions, new and returned nodes get their share in seconds, in small hand-overs', () => {
  const { cluster, seen, run, secondsToAdd } = loadedCluster(1, 1024, 200)
  run(2000)
  expect(secondsToAdd(2, 3)).toBeLessThan(10)
  cluster.crash(3)
  cluster.run(15_000)
  run(2000)
  seen.failures = 0
  expect(secondsToAdd(3)).toBeLessThan(10)
  expect(seen.handOversMax).toBe(32)
})

test('requests to multi-master buckets lower the pace, at their node and at the replicas', () => {
  const { cluster } = loadedCluster(3, 16, 0)
  cluster.change(1, { type: 'createBucket', name: 'b', options: { n: 3, r: 3, w: 2, resolution: lww } })
  cluster.run(5000)
  const areSlowed = () => [1, 2, 3].map((number) => cluster.node(number).strong!.intervalFactor > 1)
  expect(areSlowed()).toEqual([false, false, false])
  for (let id = 1; id <= 8000; id++) {
    const deadlineMs = cluster.nowMs + 5000
    cluster.node(1).request({ type: 'get', id, bucket: 'b', key: Uint8Array.of(id), deadlineMs }, cluster.now)
    if (id % 40 === 0) cluster.run(10)
  }
  expect(areSlowed()).toEqual([true, true, true])
})
