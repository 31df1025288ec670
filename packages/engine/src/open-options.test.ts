import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { openStore } from './open.js'
import { checkOpenOptions } from './open-options.js'

test.each([
  ['store', 'leveldb', TypeError, /'lsm' or 'bitcask'.*got "leveldb"/],
  ['durability', 'always', TypeError, /'os' or 'interval' or 'sync'.*"always"/],
  ['syncIntervalMs', 0, RangeError, /an integer from 1.*got 0/],
  ['syncIntervalMs', 2 ** 31, RangeError, /got 2147483648/],
  ['syncIntervalMs', '100', TypeError, /got "100"/],
  ['memtableBytes', 100, RangeError, /integer from 8192.*got 100/],
  ['memtableBytes', 2 ** 40, RangeError, /got 1099511627776/],
  ['memtableBytes', 1e5 + 0.5, RangeError, /got 100000.5/],
  ['garbageRatio', 0, RangeError, /number from 0.1 to Infinity, got 0/],
  ['garbageRatio', Number.NaN, RangeError, /got NaN/],
  ['garbageRatio', '1', TypeError, /got "1"/],
  ['cacheBytes', -1, RangeError, /got -1/],
  ['cacheBytes', Number.NaN, RangeError, /got NaN/],
  ['bloomBitsPerKey', 1000, RangeError, /from 0 to 64 \(bits\), got 1000/],
  ['mmap', true, TypeError, /'auto' or 'off', got true/],
  ['readOnly', 'yes', TypeError, /a boolean, got "yes"/],
  ['clock', 17, TypeError, /a function, got 17/],
  ['onEvent', {}, TypeError, /a function, got object/],
  ['memtablebytes', 1 << 20, TypeError, /no option "memtablebytes"\. Did you mean "memtableBytes"\?/],
] as const)('a wrong %s (%j) is refused, and no file is created', async (name, value, type, message) => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-options-'))
  try {
    const opening = openStore(directory, { [name]: value })
    await expect(opening).rejects.toThrow(type)
    await expect(opening).rejects.toThrow(message)
    await expect(opening).rejects.toThrow(name)
    expect(readdirSync(directory)).toEqual([])
  } finally {
    rmSync(directory, { recursive: true })
  }
})

test.each(['', 'a\0b', undefined, 7])('the directory %j is refused', async (directory) => {
  await expect(openStore(directory as string)).rejects.toThrow(TypeError)
})

test.each([{ sequenceMax: 1 }, { beforeFlush: async () => {} }])('a bitcask store refuses %o', async (options) => {
  await expect(openStore('never-created', { store: 'bitcask', ...options })).rejects.toThrow(
    /works only with an lsm store/,
  )
})

test.each([
  ['encryption', { keys: [runInNewContext('new Uint8Array(32)')] }],
  ['memoryGroup', runInNewContext('({})')],
  [
    'signal',
    runInNewContext('({ aborted: false, addEventListener() {}, removeEventListener() {}, throwIfAborted() {} })'),
  ],
])('the option %s may come from another realm', (name, value) => {
  expect(() => checkOpenOptions('never-created', { [name]: value })).not.toThrow()
  for (const wrong of [null, 1]) expect(() => checkOpenOptions('never-created', { [name]: wrong })).toThrow(TypeError)
})

test.each([
  [{}, 0],
  [{ memtableBytesMax: 0 }, 0],
  [{ memtableBytesMax: 64 << 10 }, 4],
  [{ memtableBytes: 128 << 10, memtableBytesMax: 64 << 10 }, 2],
])('with %o, 260 KiB of writes fill %i memtables', async (options, flushes) => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-options-'))
  try {
    await using store = await openStore(directory, options)
    for (let i = 0; i < 260; i++) await store.put(Buffer.from(`${i}`), Buffer.alloc(1000))
    const { details } = store.stats()
    expect(details['lsm.flushes']! + details['lsm.memtables']! - 1).toBe(flushes)
  } finally {
    rmSync(directory, { recursive: true })
  }
})
