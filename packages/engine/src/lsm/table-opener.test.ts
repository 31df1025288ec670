import { closeSync, mkdtempDisposableSync, openSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { map } from '@caskade/mmap'
import { expect, test, vi } from 'vitest'
import { viewOf } from '../bytes/bytes.js'
import { openStore } from '../index.js'
import { InlineStoreDisk, storeDirectory } from '../testing/inline-store.js'
import { BlockCache } from './table/block-cache.js'
import { BlockIndex } from './table/block-index.js'
import { PartChecksum } from './table/checksum.js'
import { decodeFooter, footerBytes, partIndex } from './table/table-format.js'

const keys = Array.from({ length: 1000 }, (_, i) => Buffer.from(`key${1000 + i}`))
const storedValue = (key: Buffer): Buffer => Buffer.concat(Array(10).fill(key))
const deferring = { defersIndexes: true, copiesFilters: true }

/** Returns a closed store with one sorted run, and the first of its tables. */
async function closedStore(mapped = true) {
  const disk = new InlineStoreDisk({ mapped })
  const store = await disk.open({ tables: { blockBytes: 256, bloomBitsPerKey: 10, compression: 'none' } })
  for (const key of keys) store.putSync(key, storedValue(key))
  await store.compactRange()
  await store.close()
  const names = disk.storage.list(storeDirectory).filter((name) => name.endsWith('.sst'))
  expect(names.length).toBeGreaterThan(3)
  const name = names.find((each) =>
    Buffer.from(disk.storage.contentOf(`${storeDirectory}/${each}`)).includes(keys[0]!),
  )!
  const [path, number] = [`${storeDirectory}/${name}`, Number.parseInt(name, 10)]
  const bytes = disk.storage.contentOf(path)
  const footer = decodeFooter(bytes.subarray(-footerBytes), number, bytes.length, path)
  // The first store of a thread decodes one index for `primeObjectLayout`, which has happened by now.
  const decoded = vi.spyOn(BlockIndex.prototype, 'anyContinues', 'get')
  return {
    disk,
    tables: names.length,
    path,
    number,
    bytes,
    footer,
    decoded,
    [Symbol.dispose]: () => decoded.mockRestore(),
  }
}

test('an index is decoded by the first read of its table', async () => {
  using of = await closedStore()
  await using store = await of.disk.open({ ...deferring, readOnly: true })
  const before = store.stats().memoryBytes
  of.disk.storage.passSecond()
  expect(of.decoded).toHaveBeenCalledTimes(0)
  for (const key of keys.slice(0, 2)) expect(Buffer.from((await store.get(key))!)).toEqual(storedValue(key))
  expect(of.decoded).toHaveBeenCalledTimes(1)
  expect(store.stats().memoryBytes).toBeGreaterThan(before)
  expect([...store.scan()].map(({ key }) => Buffer.from(key))).toEqual(keys)
  expect(of.decoded).toHaveBeenCalledTimes(of.tables)
})

test('V8 gets the mapping of a real table only at its first read', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'caskade-table-opener-'))
  const written = await openStore(directory.path, { mmap: 'on' })
  for (const key of keys.slice(0, 2)) await written.put(key, key).then(() => written.flush())
  await written.close()
  const fd = openSync(process.execPath, 'r')
  using mapping = map(fd, { length: 1 })
  closeSync(fd)
  using bytes = vi.spyOn(Object.getPrototypeOf(mapping) as typeof mapping, 'bytes', 'get')
  await using store = await openStore(directory.path, { mmap: 'on', readOnly: true })
  expect(bytes).not.toHaveBeenCalled()
  for (const name of readdirSync(directory.path)) if (name.endsWith('.sst')) rmSync(join(directory.path, name))
  expect(Buffer.from(store.getSync(keys[1]!)!)).toEqual(keys[1])
  expect(new Set(bytes.mock.contexts).size).toBe(1)
})

test.each([
  ['a server', true, {}],
  ['a store without mappings', false, deferring],
])('%s decodes all indexes as it opens', async (_, mapped, options) => {
  using of = await closedStore(mapped)
  await using _store = await of.disk.open(options)
  expect(of.decoded).toHaveBeenCalledTimes(of.tables)
})

test('a scan reads tables that were dropped before their first read, and the cache keeps nothing of them', async () => {
  using of = await closedStore()
  await using store = await of.disk.open(deferring)
  using registered = vi.spyOn(BlockCache.prototype, 'file')
  const scan = store.scan()[Symbol.iterator]()
  scan.next()
  await store.clear()
  expect(of.disk.storage.size(of.path)).toBeUndefined()
  expect([...{ [Symbol.iterator]: () => scan }]).toHaveLength(keys.length - 1)
  expect(registered).not.toHaveBeenCalled()
})

test.each(['index', 'filter', 'properties'] as const)('a table with a damaged %s fails the open', async (part) => {
  using of = await closedStore()
  of.bytes[of.footer[part].offset]! ^= 1
  await expect(of.disk.open(deferring)).rejects.toMatchObject({
    code: 'CASKADE_CORRUPTION',
    file: of.path,
    message: expect.stringContaining(`the ${part} does not match its checksum`),
  })
  of.disk.expectNothingOpen()
})

test('a malformed index with a valid checksum fails each read of its table, and no other', async () => {
  using of = await closedStore()
  const { offset, length } = of.footer.index
  of.bytes[offset]!++
  const checksum = new PartChecksum(of.number).of(partIndex, offset, of.bytes.subarray(offset, offset + length))
  viewOf(of.bytes).setUint32(offset + length, checksum, true)
  await using store = await of.disk.open(deferring)
  const failure = { code: 'CASKADE_CORRUPTION', file: of.path, offset }
  await expect(store.get(keys[0]!)).rejects.toMatchObject(failure)
  await expect(store.getMany(keys)).rejects.toMatchObject(failure)
  expect(Buffer.from(store.getSync(keys.at(-1)!)!)).toEqual(storedValue(keys.at(-1)!))
  expect((await store.verify()).errors).toMatchObject([{ file: of.path }])
})
