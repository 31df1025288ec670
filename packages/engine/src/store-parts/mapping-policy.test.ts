import { expect, test } from 'vitest'
import { defaultMappedBytes } from './mapping-policy.js'

test.for([
  { memoryMiB: 512, isScarce: false, mappedMiB: 1024 },
  { memoryMiB: 4096, isScarce: false, mappedMiB: 3268 },
  { memoryMiB: 65_536, isScarce: false, mappedMiB: 62_788 },
  { memoryMiB: 65_536, isScarce: true, mappedMiB: 1024 },
])('$memoryMiB MiB of memory, with scarce addresses: $isScarce, maps $mappedMiB MiB', (given) => {
  expect(defaultMappedBytes(given.memoryMiB * 2 ** 20, given.isScarce)).toBe(given.mappedMiB * 2 ** 20)
})
