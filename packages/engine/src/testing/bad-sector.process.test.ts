import { execSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cpSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { newEncryptionKey, type OpenOptions, openRecordLog, openStore, repairStore, type Store } from '../index.js'
import { canMount } from './can-mount.js'

const keys = Array.from({ length: 2000 }, (_, i) => Buffer.from(`key${1000 + i}`))
const blocks = 1 << 17

/**
 * Copies the files that `write` creates to a loop device with one unreadable page. The page is number `page` (-1 for
 * the last) of the first file whose name ends with `ending`.
 */
async function withBadSector(
  ending: string,
  page: number,
  write: (directory: string) => Promise<{ close(): Promise<void> }>,
) {
  const root = mkdtempSync(join(tmpdir(), 'caskade-sector-'))
  const sh = (line: string) => execSync(line, { cwd: root, stdio: 'pipe' })
  onTestFinished(() => {
    sh('umount -l disk || true')
    rmSync(root, { recursive: true })
  })
  const directory = join(root, 'disk/data')
  sh(`mkdir disk && truncate -s ${4096 * blocks} image && mkfs.ext4 -q -b 4096 image && mount -o loop image disk`)
  const written = await write(join(root, 'source'))
  cpSync(join(root, 'source'), directory, { recursive: true })
  await written.close()
  const name = readdirSync(directory).find((each) => each.endsWith(ending))!
  const bad = page < 0 ? (statSync(join(directory, name)).size - 1) >> 12 : page
  // Remap the page to the last block of the device, and then truncate the device.
  sh(`umount disk && printf 'setb ${blocks - 1}\nbmap /data/${name} ${bad} ${blocks - 1}\n' | debugfs -w -f - image`)
  sh('mount -o loop image disk && truncate -s -4096 image && losetup -c $(findmnt -n -o SOURCE disk)')
  return directory
}

const filled =
  (options: OpenOptions, closes = true) =>
  async (directory: string) => {
    const store = await openStore(directory, { ...options, ...(!closes && { memtableBytes: 4 << 20 }) })
    for (const key of keys) store.putSync(key, randomBytes(500))
    await (closes ? store.close() : store.sync())
    return store
  }

async function expectMostlySaved(store: Store): Promise<void> {
  expect((await store.verify()).errors).toEqual([])
  expect([...store.scan()].length).toBeGreaterThan(keys.length - 30)
}

describe.skipIf(!canMount())('a sector that the disk cannot read', () => {
  test.for<[string, OpenOptions]>([
    ['mapped', {}],
    ['unmapped', { mmap: 'off' }],
    ['encrypted', { encryption: { keys: [newEncryptionKey()] } }],
  ])('heals in a table that is %s', async ([, options]) => {
    await using store = await openStore(await withBadSector('.sst', 100, filled(options)), options)
    let reported = 0
    store.healing!.onDamage = () => ++reported > 0
    for (const encounter of [
      () => keys.map((key) => store.getSync(key)),
      () => [...store.scan()],
      () => store.compactRange(),
    ]) {
      reported = 0
      await expect(async () => encounter()).rejects.toThrow(/is damaged.*EIO/)
      expect(reported).toBeGreaterThan(0)
    }
    expect((await store.verify()).errors).toHaveLength(1)
    expect((await store.healing!.discardDamagedBlocks())!.ranges).toHaveLength(1)
    await expectMostlySaved(store)
  })

  test('is found by the warm-up, and costs no more than its block though huge pages are read', async () => {
    const directory = await withBadSector('.sst', 700, async (path) => {
      const store = await openStore(path)
      await store.ingest(keys.map((key) => ({ key, value: randomBytes(4000) })))
      await store.close()
      return store
    })
    await using store = await openStore(directory, { warmupBytes: 2 ** 30 })
    const reported: string[] = []
    store.healing!.onDamage = ({ message }) => reported.push(message) > 0
    await expect.poll(() => reported, { timeout: 30_000 }).toEqual([expect.stringContaining('EIO')])
    expect(() => keys.map((key) => store.getSync(key))).toThrow(/is damaged.*EIO/)
    await store.healing!.discardDamagedBlocks()
    await expectMostlySaved(store)
  })

  test('ends the load of its block, for which a command would wait', async () => {
    await using store = await openStore(await withBadSector('.sst', 100, filled({})))
    const reported: string[] = []
    store.healing!.onDamage = ({ message }) => reported.push(message) > 0
    for (const key of keys)
      if (reported.length === 0)
        await store.loader!.load(key, 0, key.length)?.then(() => reported.length === 0 && store.getSync(key))
    expect(reported).toEqual([expect.stringContaining('EIO')])
  })

  test.for([
    ['.sst', -1],
    ['.sst', 0],
    ['.log', 100],
  ] as const)('is repaired by the open, in %s at page %i', async ([ending, page]) => {
    const directory = await withBadSector(ending, page, filled({}, ending === '.sst'))
    await expect(openStore(directory)).rejects.toThrow(/is damaged.*EIO/)
    await using store = await openStore(directory, { repairs: true })
    await expectMostlySaved(store)
  })

  test('is damage in a Bitcask store, which a repair removes', async () => {
    const options = { store: 'bitcask' } as const
    const directory = await withBadSector('.log', 100, filled(options))
    await using damaged = await openStore(directory, options)
    await expect(damaged.getMany(keys)).rejects.toThrow(/is damaged.*EIO/)
    await damaged.close()
    await repairStore(directory)
    await using store = await openStore(directory, options)
    await expectMostlySaved(store)
  })

  test.for<[string, OpenOptions]>([
    ['an LSM store', {}],
    ['an encrypted store', { encryption: { keys: [newEncryptionKey()] } }],
    ['a Bitcask store', { store: 'bitcask' }],
  ])('is removed by a repair from the unused part of the log of %s, without a loss', async ([, options]) => {
    const written = keys.slice(0, 10)
    const directory = await withBadSector('.log', 10, async (path) => {
      const store = await openStore(path, options)
      for (const key of written) store.putSync(key, key)
      await store.sync()
      return store
    })
    await expect(openStore(directory, options)).rejects.toThrow(/is damaged.*EIO/)
    const { damage } = await repairStore(directory, { encryption: options.encryption })
    expect(damage).toMatchObject([{ message: expect.stringContaining('EIO') }])
    await using store = await openStore(directory, options)
    expect(written.map((key) => Buffer.from(store.getSync(key)!))).toEqual(written)
  })

  test('is skipped and reported in a record log', async () => {
    const directory = await withBadSector('.log', 100, async (path) => {
      const log = await openRecordLog(path, { segmentBytes: 4 << 20 })
      for (const _ of keys) {
        log.append(randomBytes(500), 0, 500)
        log.commit()
      }
      await log.close()
      return log
    })
    const reported: Error[] = []
    await using log = await openRecordLog(directory, { onDamage: (error) => reported.push(error) })
    expect([...log.records()].length).toBeGreaterThan(keys.length - 30)
    expect(reported).toHaveLength(1)
  })
})
