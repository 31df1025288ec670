import { expect, test } from 'vitest'
import { loadConfig } from './load-config.js'
import { type NodeConfig, nodeConfigFrom, resolveNodeConfig } from './node-config.js'
import { resolveConfig } from './resolve-config.js'
import { storeSizesOf } from './store-sizes.js'

const MiB = 2 ** 20
const usual = { garbageRatio: 0.7, memtableBytesMax: 256 * MiB }
const fixed = (bytes: number) => ({ garbageRatio: 0.7, memtableBytes: bytes, memtableBytesMax: bytes })
const unlimited = { ...usual, garbageRatio: Infinity, memtableBytes: 64 * MiB }

test.each<[Record<string, string>, Partial<NodeConfig>, object]>([
  [{}, {}, usual],
  [{ 'garbage-ratio': '2' }, { garbageRatio: 2 }, { ...usual, garbageRatio: 2 }],
  [{ 'garbage-ratio': 'unlimited' }, { garbageRatio: Infinity }, unlimited],
  [{ 'memtable-bytes': '64MiB' }, { memtableBytes: 64 * MiB }, fixed(64 * MiB)],
  [{ 'memtable-bytes': '1MiB' }, { memtableBytes: MiB }, fixed(MiB)],
  [{ 'memtable-bytes-max': '16MiB' }, { memtableBytesMax: 16 * MiB }, { ...usual, memtableBytesMax: 16 * MiB }],
  [{ 'memtable-bytes-max': '0' }, { memtableBytesMax: 0 }, { ...usual, memtableBytesMax: 64 * MiB }],
  [{ 'memory-limit-bytes': '512MiB' }, { memoryLimitBytes: 512 * MiB }, { ...usual, memtableBytesMax: 16 * MiB }],
])('the flags %j, and the same options from code, give the stores these sizes', async (flags, options, sizes) => {
  const fromFlags = await nodeConfigFrom(await loadConfig({ 'memory-limit-bytes': '16GiB', ...flags }, {}), 'info')
  const fromCode = resolveNodeConfig({ memoryLimitBytes: 2 ** 34, ...options })
  // `startNode` resolves the configuration again.
  for (const config of [fromFlags, fromCode]) expect(storeSizesOf(resolveNodeConfig(config))).toStrictEqual(sizes)
})

test('a size that is changed in an effective configuration counts as given', () => {
  const config = resolveNodeConfig({ memoryLimitBytes: 2 ** 34 })
  expect(config.memtableBytes).toBe(64 * MiB)
  expect(storeSizesOf(resolveNodeConfig({ ...config, memtableBytes: MiB })).memtableBytes).toBe(MiB)
})

const ratioOf = (flag: unknown, variable?: string, inFile?: unknown) =>
  resolveConfig({
    flags: { 'garbage-ratio': flag },
    environment: { CASKADE_GARBAGE_RATIO: variable },
    file: { path: 'caskade.json', content: { 'garbage-ratio': inFile } },
  }).get('garbage-ratio')!.value

test.each([
  ['unlimited', 'unlimited'],
  ['Infinity', 'unlimited'],
  [Infinity, 'unlimited'],
  [0.1, 0.1],
])('garbage-ratio %s means %s as a flag, as a variable and in a file', (given, value) => {
  const values = [ratioOf(String(given)), ratioOf(undefined, String(given)), ratioOf(undefined, undefined, given)]
  expect(values).toEqual([value, value, value])
})

test.each([
  ['0', '--garbage-ratio must be at least 0.1, got 0'],
  ['-1', '--garbage-ratio must be a number or unlimited, got "-1"'],
  ['off', '--garbage-ratio must be a number or unlimited, got "off"'],
])('garbage-ratio %s is rejected', (given, message) => {
  expect(() => ratioOf(given)).toThrow(message)
})
