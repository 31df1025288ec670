import bloomFilters from 'bloom-filters'
import { hashOf } from '../../testing/memory-table.js'
import { buildFilter, filterMayContain, filterProbes } from './bloom-filter.js'

const count = 100_000
const bitsPerKey = 10
const hashes = Uint32Array.from({ length: count }, (_, i) => Math.imul(i + 1, 0x9e3779b1) >>> 0)
const absent = Uint32Array.from(hashes, (hash) => (hash ^ 0x55555555) >>> 0)
const filter = buildFilter(hashes, count, bitsPerKey)
const probes = filterProbes(bitsPerKey)

function probeEachOf(probed: Uint32Array): () => boolean {
  let i = 0
  return () => filterMayContain(filter, probes, probed[i++ % count]!)
}

const keysOf = (prefix: string): string[] => Array.from({ length: count }, (_, i) => `${prefix}:${i}`)

/**
 * Benchmarks lookups of absent keys, for comparison with the `bloom-filters` package. Both filters have the same number
 * of bits and probes, and each receives keys in its preferred form.
 */
function lookUpAbsentKeys(): () => boolean {
  const keyHashes = Uint32Array.from(keysOf('present'), (key) => hashOf(Buffer.from(key)))
  const keyFilter = buildFilter(keyHashes, count, bitsPerKey)
  const keys = keysOf('absent').map((key) => Buffer.from(key))
  let i = 0
  return () => filterMayContain(keyFilter, probes, hashOf(keys[i++ % count]!))
}

function lookUpAbsentKeysInLibrary(): () => boolean {
  const library = new bloomFilters.BloomFilter(count * bitsPerKey, probes)
  for (const key of keysOf('present')) library.add(key)
  const keys = keysOf('absent')
  let i = 0
  return () => library.has(keys[i++ % count]!)
}

export const peers = { 'bloom-filters': { 'bloom absent, with hashing': lookUpAbsentKeysInLibrary } }

export const cases = {
  'bloom present': () => probeEachOf(hashes),
  'bloom absent': () => probeEachOf(absent),
  'bloom absent, with hashing': lookUpAbsentKeys,
  'bloom build 1000 keys': () => () => buildFilter(hashes, 1000, bitsPerKey),
}
