import { expect, test } from 'vitest'
import { checkNodes, type NodeSample } from './node-growth.js'

const MiB = 2 ** 20
type Usage = NodeSample['nodes'][number]
/** The total of a cost that starts at 1 for each sample, and doubles over the run. */
const doubling = (i: number) => i + i ** 2 / 800

/** Half an hour of two nodes with the usual sawtooths. `change` applies to the second. */
const run = (change: (usual: Usage, i: number) => Partial<Usage>, clientCost = (i: number) => i): NodeSample[] =>
  Array.from({ length: 400 }, (_, i) => {
    const usual = {
      anonymousBytes: (Math.min(140, 40 + i) + 4 * (i % 7)) * MiB,
      mappedBytes: 150 * MiB,
      heapBytes: (25 + (i % 31)) * MiB,
      descriptors: 60 + (i % 11),
      diskBytes: (Math.min(300, 3 * i) + 6 * (i % 23)) * MiB,
      cpuUs: 5e5 * i + 1e6 * Math.floor(i / 9),
      evictedKeys: 500 * i,
    }
    const nodes = [usual, { ...usual, ...change(usual, i) }]
    return { seconds: 4.5 * i, operations: 4500 * i, clientCpuUs: 2e5 * clientCost(i), nodes }
  })

test('the warm-up and sawtooths are no growth', () => {
  expect(checkNodes(run(() => ({})))).toMatchObject({ flat: true, growing: [] })
})

test.each([
  ['anonymousBytes', 0.15 * MiB],
  ['heapBytes', 0.07 * MiB],
  ['descriptors', 0.05],
  ['diskBytes', 0.6 * MiB],
  ['mappedBytes', MiB],
] as const)('a leak of %s is found under its sawtooth', (metric, perSample) => {
  const samples = run((usual, i) => ({ [metric]: usual[metric] + perSample * i }))
  expect(checkNodes(samples)).toMatchObject({ flat: false, growing: [`node2.${metric}`] })
})

test('CPU time per operation grows only if that of the client does not grow with it', () => {
  const slowing = (_: Usage, i: number) => ({ cpuUs: 5e5 * doubling(i) })
  expect(checkNodes(run(slowing)).growing).toEqual(['node2.cpuUsPerOperation'])
  expect(checkNodes(run(slowing, doubling)).growing).toEqual([])
  expect(checkNodes(run(() => ({}), Math.sqrt)).growing).toEqual([])
})

test('a node that fills its core and slows down grows, and one that gets less of its core does not', () => {
  const samples = run((_, i) => ({ cpuUs: 5e5 * doubling(i) }))
  const timed = (seconds: (i: number) => number) => samples.map((sample, i) => ({ ...sample, seconds: seconds(i) }))
  expect(checkNodes(timed(doubling)).growing).toEqual(['node2.cpuUsPerOperation'])
  expect(checkNodes(timed((i) => i ** 2)).growing).toEqual([])
})

test('too few samples do not pass', () => {
  expect(() => checkNodes(run(() => ({})).slice(0, 12))).toThrow('12 samples are too few')
})
