import { expect, test } from 'vitest'
import type { BitcaskOptions, BitcaskStore } from '../bitcask/bitcask-store.js'
import type { StoreEvent } from '../interface/store.js'
import { FaultStorage } from './fault-storage.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { PowerCutStorage } from './power-cut-storage.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (value: Uint8Array | undefined) => value && Buffer.from(value).toString()

async function opened(disk: PowerCutStorage | FaultStorage, options: Partial<BitcaskOptions> = {}) {
  const events: StoreEvent[] = []
  // Keep dead records until `compactRange`, so that each open finds the same files.
  const policy = { deadRatioMax: 2, totalDeadRatioMax: 2 }
  const store = await openInlineBitcask(disk, { policy, onEvent: (event) => events.push(event), ...options })
  const named = (name: string) => events.filter((event) => event.name === name)
  return { store, named, source: named('recovered')[0]?.details?.source }
}

/**
 * Returns a cleanly closed disk with merged files, tombstones that are still needed, and overwritten and expiring
 * records.
 */
async function closed(options: Partial<BitcaskOptions> = {}): Promise<PowerCutStorage> {
  const disk = new PowerCutStorage({ mapped: true })
  const { store } = await opened(disk, options)
  for (let i = 0; i < 40; i++) store.putSync(bytes(`key ${i}`), bytes(`value ${i}`))
  await store.compactRange()
  for (let i = 0; i < 40; i += 3) store.deleteSync(bytes(`key ${i}`))
  for (let i = 1; i < 40; i += 3) store.putSync(bytes(`key ${i}`), bytes(`new ${i}`), { expiresAt: 1e12 + i })
  await store.close()
  return disk
}

function expectContent(store: BitcaskStore, label = ''): void {
  for (let i = 0; i < 40; i++) {
    const expected = [undefined, `new ${i}`, `value ${i}`][i % 3]
    expect(text(store.getSync(bytes(`key ${i}`))), `key ${i} ${label}`).toBe(expected)
  }
}

const snapshots = (disk: PowerCutStorage) => disk.list('/store').filter((name) => name.endsWith('.keydir'))
const byteCounts = (store: BitcaskStore) => {
  const { details, sequence, keysEstimate } = store.stats()
  return [sequence, keysEstimate, details['bitcask.recordBytes'], details['bitcask.liveBytes']]
}

test('after a clean close, the next open reads the snapshot, finds the same as in hints, and the first write ends its use', async () => {
  const disk = await closed()
  expect(snapshots(disk)).toHaveLength(1)
  const withoutIt = disk.processCrashClone()
  withoutIt.remove(`/store/${snapshots(disk)[0]}`)
  const hinted = await opened(withoutIt)
  expect(hinted.source).toBe('hints')
  expect(hinted.named('keydir-unusable')).toHaveLength(1)
  const { store, source, named } = await opened(disk)
  expect(source).toBe('snapshot')
  expect(named('keydir-unusable')).toEqual([])
  expectContent(store)
  expect(byteCounts(store)).toEqual(byteCounts(hinted.store))
  expect((await opened(disk.processCrashClone())).source).toBe('snapshot')
  await store.compactRange()
  expectContent(store, 'merged')
  expect((await opened(disk.processCrashClone())).source).toBe('hints')
  expect((await store.verify()).errors).toEqual([])
  await store.close()
  await hinted.store.close()
})

test('after a later crash the snapshot is not used, even if its removal was undone', async () => {
  const disk = await closed()
  const old = disk.contentOf(`/store/${snapshots(disk)[0]}`).slice()
  const [name] = snapshots(disk)
  const { store } = await opened(disk)
  store.putSync(bytes('key 0'), bytes('after'))
  const crashed = disk.processCrashClone()
  crashed.putFile(`/store/${name}`, old)
  const again = await opened(crashed)
  expect(again.source).toBe('hints')
  expect(text(again.store.getSync(bytes('key 0')))).toBe('after')
  expect(snapshots(crashed)).toEqual([])
  await again.store.close()
  await store.close()
})

test('a damaged or missing snapshot is reported, and hints are read instead', async () => {
  const intact = await closed()
  const [name] = snapshots(intact)
  const path = `/store/${name}`
  const content = intact.contentOf(path).slice()
  const damages: [string, Uint8Array | undefined][] = [
    ['missing', undefined],
    ['junk behind it', Buffer.concat([content, Buffer.alloc(100, 'junk')])],
    ['blank', new Uint8Array(content.length)],
  ]
  for (let length = 0; length < content.length; length += 331)
    damages.push([`cut to ${length}`, content.slice(0, length)])
  for (let at = 0; at < content.length; at++) {
    const flipped = content.slice()
    flipped[at]! ^= 1 << (at % 8)
    if (at < 64 || at % 31 === 0) damages.push([`byte ${at}`, flipped])
  }
  for (const [label, damaged] of damages) {
    const disk = intact.processCrashClone()
    if (damaged === undefined) disk.remove(path)
    else disk.putFile(path, damaged)
    const { store, source, named } = await opened(disk)
    expect(source, label).toBe('hints')
    expect(named('keydir-unusable'), label).toMatchObject([{ level: 'warn', details: { file: path } }])
    expectContent(store, label)
    await store.close()
    expect(disk.openFiles, label).toBe(0)
  }
})

test('no snapshot is written of a small store, nor if some files could not be finalized', async () => {
  expect(snapshots(await closed({ snapshotKeysMin: 27 }))).toEqual([])
  expect(snapshots(await closed({ snapshotKeysMin: 26 }))).toHaveLength(1)
  const disk = new PowerCutStorage({ mapped: true })
  const storage = new FaultStorage(disk)
  const { store } = await opened(storage)
  for (let i = 0; i < 40; i++) store.putSync(bytes(`key ${i}`), bytes('value'))
  storage.rule = ({ operation, kind }) => (operation === 'create' && kind === 'hint' ? 'ENOSPC' : undefined)
  await store.close()
  expect(snapshots(disk)).toEqual([])
})

test('a close without space for the snapshot reports it, and leaves no part of the file', async () => {
  for (const fault of ['ENOSPC', 'short'] as const) {
    const disk = new PowerCutStorage({ mapped: true })
    const storage = new FaultStorage(disk)
    const { store, named } = await opened(storage)
    for (let i = 0; i < 40; i++) store.putSync(bytes(`key ${i}`), bytes('value'))
    storage.rule = ({ operation, kind }) => (operation === 'append' && kind === 'keydir' ? fault : undefined)
    await store.close()
    expect(named('keydir-unsaved')).toHaveLength(1)
    expect(snapshots(disk)).toEqual([])
    expect(disk.openFiles).toBe(0)
    const again = await opened(disk)
    expect(again.source).toBe('hints')
    expect(again.named('keydir-unusable')).toEqual([])
    await again.store.close()
  }
})

test('a read-only open uses the snapshot and does not remove it', async () => {
  const disk = await closed()
  for (let i = 0; i < 2; i++) {
    const { store, source } = await opened(disk, { readOnly: true })
    expect(source).toBe('snapshot')
    expectContent(store)
    await store.close()
  }
  const copied = await opened(disk, { readOnly: true })
  await copied.store.checkpoint('/copy')
  await copied.store.close()
  expect(disk.list('/copy').filter((name) => name.endsWith('.keydir'))).toEqual([])
  expect((await opened(disk)).source).toBe('snapshot')
})
