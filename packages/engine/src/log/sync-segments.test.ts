import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { StoreKind } from '../interface/store.js'
import type { LiveFiles } from '../manifest/live-files.js'
import { openRecordLog, openStore } from '../open.js'
import { syncSegments } from './group-sync.js'
import type { SegmentWriter } from './segment-writer.js'

/** Runs `syncSegments` on segments with these synced and committed ends. The test ends each fsync. */
function syncing(ends: [synced: number, committed: number][], checkError?: Error) {
  const calls: string[] = []
  let end!: (error?: Error) => void
  const segments = ends.map(([syncedEnd, committedEnd], name) => ({
    name,
    syncedEnd,
    committedEnd,
    markSynced: (end: number) => calls.push(`mark ${name} at ${end}`),
    file: {
      syncLater: () =>
        new Promise<void>((resolve, reject) => {
          calls.push(`sync ${name}`)
          end = (error) => (error === undefined ? resolve() : reject(error))
        }),
    },
  }))
  const checkLog = (): void => {
    calls.push('check')
    if (checkError !== undefined) throw checkError
  }
  const live = { sync: async () => void calls.push('manifest'), manifest: { checkLog } } as unknown as LiveFiles
  const retain =
    ({ name }: { name: number }) =>
    () =>
      calls.push(`release ${name}`)
  syncSegments(live, segments as unknown as (SegmentWriter & { name: number })[], retain).then(
    () => calls.push('done'),
    ({ message }: Error) => calls.push(`failed: ${message}`),
  )
  /** Resolves to the calls since the last time. */
  const newCalls = (): Promise<string[]> => nextTurn().then(() => calls.splice(0))
  const endSync = (error?: Error): Promise<string[]> => {
    end(error)
    return newCalls()
  }
  return { segments, newCalls, endSync }
}

test('the files are checked once, while the last segment is synced, and its watermark follows the fsync', async () => {
  const { newCalls, endSync } = syncing([
    [0, 9],
    [5, 5],
    [3, 7],
  ])
  expect(await newCalls()).toEqual(['manifest', 'sync 0'])
  expect(await endSync()).toEqual(['mark 0 at 9', 'sync 2', 'check'])
  expect(await endSync()).toEqual(['mark 2 at 7', 'release 0', 'release 2', 'done'])
})

test('the files are also checked if no segment needs an fsync, or the last one no longer does', async () => {
  expect(await syncing([[5, 5]]).newCalls()).toEqual(['manifest', 'check', 'done'])
  const { segments, newCalls, endSync } = syncing([
    [0, 9],
    [3, 7],
  ])
  await newCalls()
  segments[1]!.syncedEnd = 7
  expect(await endSync()).toEqual(['mark 0 at 9', 'check', 'release 0', 'release 1', 'done'])
})

test.each([
  ['the check', new Error('lost'), undefined, 'lost'],
  ['the fsync', undefined, new Error('EIO'), 'EIO'],
  ['both', new Error('lost'), new Error('EIO'), 'EIO'],
])('a failure of %s fails the sync, once the fsync has ended', async (_name, checkError, syncError, message) => {
  const { newCalls, endSync } = syncing([[3, 7]], checkError)
  expect(await newCalls()).toEqual(['manifest', 'sync 0', 'check'])
  expect(await endSync(syncError)).toEqual(['release 0', `failed: ${message}`])
})

const record = Buffer.from('record')

async function openDurable(kind: StoreKind | 'record log', directory: string) {
  if (kind !== 'record log') {
    const store = await openStore(directory, { store: kind, durability: 'sync' })
    return { write: () => store.put(record, record), close: () => store.close() }
  }
  const log = await openRecordLog(directory)
  const write = async (): Promise<void> => {
    log.append(record, 0, record.length)
    log.commit()
    await log.sync()
  }
  return { write, close: () => log.close() }
}

test.each(['lsm', 'bitcask', 'record log'] as const)(
  'the files are checked between the start and the end of a real fsync: %s',
  async (kind) => {
    const directory = fs.mkdtempSync(join(tmpdir(), 'caskade-sync-'))
    const opened = await openDurable(kind, directory)
    onTestFinished(async () => {
      vi.restoreAllMocks()
      await opened.close()
      fs.rmSync(directory, { recursive: true })
    })
    await opened.write()
    const calls: string[] = []
    const { fdatasync, statSync } = fs
    vi.spyOn(fs, 'fdatasync').mockImplementation((fd, callback) => {
      calls.push('begin')
      fdatasync(fd, (error) => {
        calls.push('end')
        callback(error)
      })
    })
    vi.spyOn(fs, 'statSync').mockImplementation((path, options) => {
      if (String(path).endsWith('.log') && calls.at(-1) !== 'check') calls.push('check')
      return statSync(path, options)
    })
    for (let i = 0; i < 2; i++) await opened.write()
    expect(calls).toEqual(['begin', 'check', 'end', 'begin', 'check', 'end'])
  },
)
