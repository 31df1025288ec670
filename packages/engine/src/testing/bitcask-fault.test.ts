import { expect, test } from 'vitest'
import type { BitcaskOptions } from '../bitcask/bitcask-store.js'
import type { StoreEvent } from '../interface/store.js'
import { FaultStorage } from './fault-storage.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { PowerCutStorage } from './power-cut-storage.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))

async function faulty(options: Partial<BitcaskOptions> = {}) {
  const disk = new PowerCutStorage({ mapped: false })
  const storage = new FaultStorage(disk)
  const events: StoreEvent[] = []
  const store = await openInlineBitcask(storage, { onEvent: (event) => events.push(event), ...options })
  return { disk, storage, events, store }
}

test('a batch is rolled back completely although reads fail', async () => {
  const { disk, storage, store } = await faulty()
  for (const key of ['a', 'b', 'c']) store.putSync(bytes(key), bytes(`old ${key}`))
  await store.flush()
  expect(() =>
    store.atomic(() => {
      store.putSync(bytes('a'), bytes('new'))
      store.deleteSync(bytes('b'))
      storage.rule = ({ operation }) => (operation === 'read' ? 'EIO' : undefined)
      store.putSync(bytes('c'), bytes('new'))
    }),
  ).toThrow(expect.objectContaining({ code: 'CASKADE_IO' }))
  storage.rule = () => undefined
  store.putSync(bytes('d'), bytes('after'))
  const content = (from: typeof store) =>
    Object.fromEntries([...from.scan()].map(({ key, value }) => [Buffer.from(key), Buffer.from(value).toString()]))
  const expected = { a: 'old a', b: 'old b', c: 'old c', d: 'after' }
  expect(content(store)).toEqual(expected)
  await store.close()
  const reopened = await openInlineBitcask(disk)
  expect(content(reopened)).toEqual(expected)
  await reopened.close()
})

test('when the store fails, a running compaction rejects with the failure', async () => {
  const steps: (() => void)[] = []
  const { disk, storage, store } = await faulty({ later: (run) => steps.push(run) })
  for (let i = 0; i < 30; i++) store.putSync(bytes(`key ${i}`), bytes('value'))
  await store.flush()
  for (const step of steps.splice(0)) step()
  const compaction = store.compactRange()
  while (steps.length === 0) await null
  // The merge is scheduled but has not run yet. Now make the store fail, by failing the creation of the hint file for
  // another data file.
  storage.rule = ({ operation, kind }) => (operation === 'create' && kind === 'hint' ? 'EIO' : undefined)
  store.putSync(bytes('key 7'), bytes('new'))
  await expect(store.flush()).rejects.toMatchObject({ code: 'CASKADE_IO' })
  for (const step of steps.splice(0)) step()
  await expect(compaction).rejects.toMatchObject({ code: 'CASKADE_IO' })
  expect(store.getSync(bytes('key 7'))).toEqual(Buffer.from('new'))
  await store.close()
  expect(disk.openFiles).toBe(0)
})

test('a merge that fails to write the header of its output leaves no file open', async () => {
  const { disk, storage, store } = await faulty()
  for (let i = 0; i < 30; i++) store.putSync(bytes(`key ${i}`), bytes('value'))
  await store.flush()
  storage.rule = ({ operation, kind }) => (operation === 'commit' && kind === 'data' ? 'EIO' : undefined)
  await expect(store.compactRange()).rejects.toMatchObject({ code: 'CASKADE_IO' })
  expect(storage.injected).toHaveLength(1)
  await store.close()
  expect(disk.openFiles).toBe(0)
})

test('an event reports a file that cannot be removed while the store closes', async () => {
  const { disk, storage, events, store } = await faulty()
  store.putSync(bytes('key'), bytes('value'))
  await store.flush()
  storage.rule = ({ operation, kind }) => (operation === 'remove' && kind === 'segment' ? 'EIO' : undefined)
  await store.close()
  expect(storage.injected).toHaveLength(1)
  expect(events).toContainEqual(expect.objectContaining({ level: 'warn', name: 'close-failed' }))
  expect(disk.openFiles).toBe(0)
  const reopened = await openInlineBitcask(disk)
  expect(reopened.getSync(bytes('key'))).toEqual(Buffer.from('value'))
  await reopened.close()
})

test.each(['a merge', 'finalizing a file'])(
  'an event reports the failure of %s, although clear has dropped the files',
  async (work) => {
    const steps: (() => void)[] = []
    const run = () => {
      for (const step of steps.splice(0)) step()
    }
    const disk = new PowerCutStorage({ mapped: false })
    const storage = new FaultStorage(disk)
    const events: StoreEvent[] = []
    const onEvent = (event: StoreEvent) => events.push(event)
    const store = await openInlineBitcask(storage, { onEvent, later: (step) => steps.push(step) }, (step) =>
      steps.push(step),
    )
    for (let i = 0; i < 30; i++) store.putSync(bytes(`key ${i}`), bytes('value'))
    const flushed = store.flush()
    if (work === 'a merge') {
      run()
      await flushed
      run()
      store.compactRange().catch(() => {})
      while (steps.length === 0) await null
      run()
    }
    const cleared = store.clear()
    storage.rule = ({ operation, path }) => (operation === 'sync' && !path.includes('MANIFEST') ? 'EIO' : undefined)
    run()
    storage.rule = () => undefined
    expect(storage.injected).toHaveLength(1)
    await cleared
    expect(events).toContainEqual(expect.objectContaining({ level: 'warn', name: 'cleared-work-failed' }))
    store.putSync(bytes('key'), bytes('after'))
    expect([...store.scan()].map(({ key }) => Buffer.from(key).toString())).toEqual(['key'])
    const closed = store.close().then(() => true)
    while (!(await Promise.race([closed, new Promise((resolve) => setImmediate(resolve, false))]))) run()
    expect(disk.openFiles).toBe(0)
  },
)

test.each(['short', 'ENOSPC'] as const)(
  'a hint that finds no room (%s) is written when there is some',
  async (fault) => {
    const { disk, storage, store } = await faulty({ retryMs: 1 })
    const hints = () => disk.list('/store').filter((name) => name.endsWith('.hint')).length
    for (let i = 0; i < 30; i++) store.putSync(bytes(`key ${i}`), bytes('value'))
    storage.rule = ({ operation, kind }) => (operation === 'append' && kind === 'hint' ? fault : undefined)
    await expect(store.flush()).rejects.toMatchObject({ code: 'CASKADE_DISK_FULL' })
    expect(hints()).toBe(0)
    expect(await store.verify()).toMatchObject({ errors: [], unusable: [] })
    storage.rule = () => undefined
    await store.flush()
    expect(hints()).toBe(1)
    await store.close()
  },
)

test('a hint that cannot be used is no damage, and the next open writes it anew', async () => {
  const { disk, store } = await faulty()
  for (let i = 0; i < 30; i++) store.putSync(bytes(`key ${i}`), bytes('value'))
  await store.flush()
  const hint = `/store/${disk.list('/store').find((name) => name.endsWith('.hint'))}`
  const intact = disk.contentOf(hint).slice()
  await store.close()
  for (const length of [0, 50, 200, intact.length - 1]) {
    disk.putFile(hint, intact.subarray(0, length))
    const reader = await openInlineBitcask(disk, { readOnly: true })
    const { errors, unusable } = await reader.verify()
    expect(errors).toEqual([])
    expect(unusable).toEqual([{ file: hint, message: expect.stringContaining('No record is lost') }])
    await reader.close()
    const writer = await openInlineBitcask(disk)
    await writer.sync()
    expect(await writer.verify()).toMatchObject({ errors: [], unusable: [] })
    expect(disk.contentOf(hint)).toEqual(intact)
    await writer.close()
  }
})
