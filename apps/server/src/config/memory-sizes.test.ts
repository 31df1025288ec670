import { memoryForTables } from '@caskade/engine/internal'
import { expect, test } from 'vitest'
import { loadConfig } from './load-config.js'
import { mappedBytesFor, warmupBytesFor } from './memory-sizes.js'
import { nodeConfigFrom } from './node-config.js'

const MiB = 2 ** 20

test.each<[Record<string, string>, number, number]>([
  [{}, 256, 15_172],
  [{ 'memory-limit-bytes': '4GiB' }, 128, 3268],
  [{ 'memory-limit-bytes': '1GiB' }, 32, 1024],
  [{ 'memtable-bytes': '8MiB' }, 8, 15_172],
  [{ 'memtable-bytes': '8MiB', 'memtable-bytes-max': '16MiB', 'mapped-bytes': '0' }, 16, 0],
])('with 16 GiB and %j, the memtable grows to %i MiB, and %i MiB are mapped', async (flags, memtable, mapped) => {
  const config = await nodeConfigFrom(await loadConfig({ 'memory-limit-bytes': '16GiB', ...flags }, {}), 'info')
  expect(config).toMatchObject({ memtableBytesMax: memtable * MiB, mappedBytes: mapped * MiB })
})

test.each([1, 3e8, 5e9 + 1, 6e10, 1e12])('the memory for %i bytes of tables maps and warms up all of them', (bytes) => {
  expect(mappedBytesFor(memoryForTables(bytes))).toBeGreaterThanOrEqual(bytes)
  expect(warmupBytesFor(memoryForTables(bytes))).toBeGreaterThanOrEqual(bytes)
})

test('a small node does not warm up more than its memory, though it maps more', () => {
  expect(warmupBytesFor(512 * MiB)).toBe(272 * MiB)
})
