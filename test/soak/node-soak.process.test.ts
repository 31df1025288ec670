import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { checkNodes, type NodeSample } from './node-growth.js'
import { soakNodes } from './node-soak.js'

const small = { seed: 7, rate: 4000, cacheBytes: 1 << 20, sessionMs: 1000 }

test('on three nodes, every workload gets right answers while sessions expire and pages are evicted', async () => {
  using directory = new TemporaryDirectory()
  let samplesLeft = 8
  const seen = await soakNodes({
    ...small,
    directory: directory.path,
    nodes: 3,
    stepsPerSample: 10,
    onSample: ({ nodes }) => nodes.some(({ evictedKeys }) => evictedKeys === 0) || --samplesLeft > 0,
  })
  expect(Object.keys(seen)).toHaveLength(8)
  // Whether a read meets an evicted page depends on the pace of the evictor.
  const { cacheMisses: _, ...certain } = seen
  for (const [outcome, count] of Object.entries(certain)) expect(count, outcome).toBeGreaterThan(0)
})

test.runIf(process.platform === 'linux')('a node with planted leaks fails', async () => {
  using directory = new TemporaryDirectory()
  const samples: NodeSample[] = []
  await soakNodes({
    ...small,
    directory: directory.path,
    nodes: 1,
    stepsPerSample: 1,
    leak: 'memory=10000000,disk=10000000,descriptors=5',
    onSample: (sample) => samples.push(sample) < 16,
  })
  const leaks = ['node1.anonymousBytes', 'node1.descriptors', 'node1.diskBytes']
  expect(checkNodes(samples)).toMatchObject({ flat: false, growing: expect.arrayContaining(leaks) })
})
