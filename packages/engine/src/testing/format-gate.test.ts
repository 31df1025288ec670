import { describe, expect, test } from 'vitest'
import { repairBitcask } from '../bitcask/repair/repair-run.js'
import { lsmDefaults } from '../lsm/lsm-store.js'
import { repairDirectory } from '../lsm/repair/repair-run.js'
import { encodeManifestHeader, manifestVersion } from '../manifest/manifest-format.js'
import { readManifest } from '../manifest/manifest-log.js'
import { backends, lsm } from './backends.js'
import { FaultStorage } from './fault-storage.js'
import { openInlineRecordLog } from './inline-record-log.js'
import { bytes, options } from './intact-store.js'
import { PowerCutStorage } from './power-cut-storage.js'

const formatOf = (disk: PowerCutStorage, directory = '/store') => readManifest(disk, directory)!.state.format
const filesOf = (disk: PowerCutStorage) =>
  disk.list('/store').map((name) => [name, disk.contentOf(`/store/${name}`).slice()])

describe.each(backends)('$name', (backend) => {
  let salt = 1000
  const common = { salt: () => salt++ }
  const repair = (disk: PowerCutStorage) =>
    backend === lsm
      ? repairDirectory(disk, '/store', { ...common, tables: lsmDefaults.tables, tableBytes: 16 << 10 })
      : repairBitcask(disk, '/store', { ...common, dataFileBytes: 16 << 10 })

  test('version 1 stays until it is raised; a power cut, a checkpoint, an open and a repair keep version 2', async () => {
    const disk = new PowerCutStorage({ mapped: true })
    let store = await backend.open(disk, options)
    await store.put(bytes('a'), bytes('1'))
    await store.compactRange()
    await store.close()
    store = await backend.open(disk, options)
    expect(formatOf(disk)).toBe(1)
    await store.raiseFormat()
    expect(formatOf(disk.crashClone(0, 1))).toBe(2)
    await store.put(bytes('b'), bytes('2'))
    await store.checkpoint('/copy')
    expect(formatOf(disk, '/copy')).toBe(2)

    const cut = disk.crashClone(0, 1)
    await (await backend.open(cut, options)).close()
    expect(formatOf(cut)).toBe(2)
    cut.remove('/store/CURRENT')
    expect((await repair(cut)).manifestRebuilt).toBe(true)
    expect(formatOf(cut)).toBe(2)
    expect([...(await backend.open(cut, options)).scan()]).toHaveLength(2)
  })

  test.each([3, 4, 5, 6, 7, 8] as const)(
    'version %i survives a power cut and never falls, and an unknown version is refused',
    async (version) => {
      const disk = new PowerCutStorage({ mapped: true })
      const store = await backend.open(disk, options)
      await expect(store.raiseFormat(9 as 8)).rejects.toThrow('at most 8 in this release, got 9')
      await store.raiseFormat(version)
      await store.raiseFormat()
      const cut = disk.crashClone(0, 1)
      await (await backend.open(cut, options)).close()
      expect(formatOf(cut)).toBe(version)
    },
  )

  test('a full disk at any step of the raise loses no later write', async () => {
    for (let step = 1, isDone = false; !isDone; step++) {
      const disk = new PowerCutStorage({ mapped: true })
      const storage = new FaultStorage(disk)
      const store = await backend.open(storage, options)
      await store.put(bytes('a'), bytes('1'))
      const at = storage.calls + step
      storage.rule = ({ index }) => (index === at ? 'ENOSPC' : undefined)
      await store.raiseFormat().catch((error) => expect(error).toMatchObject({ code: 'CASKADE_DISK_FULL' }))
      isDone = storage.injected.length === 0
      storage.rule = () => undefined
      await store.flush()
      await store.put(bytes('b'), bytes('2'))
      expect([...(await backend.open(disk.crashClone(0, step), options)).scan()]).toHaveLength(2)
      await store.raiseFormat()
      expect(formatOf(disk.crashClone(0, step))).toBe(2)
    }
  })

  test.each([true, false])('a later version is no damage (CURRENT is there: %s)', async (hasCurrent) => {
    const disk = new PowerCutStorage({ mapped: true })
    const store = await backend.open(disk, options)
    await store.put(bytes('a'), bytes('1'))
    await store.close()
    const { path } = readManifest(disk, '/store')!
    const content = disk.contentOf(path).slice()
    content.set(encodeManifestHeader(manifestVersion + 1))
    disk.putFile(path, content)
    if (!hasCurrent) disk.remove('/store/CURRENT')
    const before = filesOf(disk)
    const refusal = { code: 'CASKADE_NEWER_FORMAT' }
    await expect(repair(disk)).rejects.toMatchObject(refusal)
    if (hasCurrent)
      for (const readOnly of [true, false])
        await expect(backend.open(disk, { readOnly })).rejects.toMatchObject(refusal)
    expect(filesOf(disk)).toEqual(before)
  })
})

test('a record log keeps version 2 and its records', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const log = await openInlineRecordLog(disk)
  log.append(bytes('one'), 0, 3)
  log.commit()
  expect(formatOf(disk, '/records')).toBe(1)
  await log.raiseFormat()
  expect(formatOf(disk.crashClone(0, 1), '/records')).toBe(2)
  await log.sync()
  const cut = disk.crashClone(0, 1)
  expect([...(await openInlineRecordLog(cut)).records()]).toHaveLength(1)
  expect(formatOf(cut, '/records')).toBe(2)
})
