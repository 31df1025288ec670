import { describe, expect, test, vi } from 'vitest'
import type { AppendFile } from '../io/storage.js'
import { ruleBrokenBy } from '../testing/broken-rules.js'
import { FaultStorage } from '../testing/fault-storage.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { RecordedDisk, stateOf, tableEntryOf } from '../testing/recorded-disk.js'
import { encodeEdit, encodeManifestHeader } from './manifest-format.js'
import { ManifestLog, readManifest } from './manifest-log.js'
import { emptyState, snapshotEdit } from './manifest-state.js'

function begin() {
  const disk = new PowerCutStorage({ mapped: false })
  disk.makeDirectory('/store')
  const storage = new FaultStorage(disk)
  return { disk, storage, log: ManifestLog.begin(storage, '/store', { ...emptyState(), nextFile: 100 }) }
}

const segmentsOf = (storage: PowerCutStorage) => [...readManifest(storage, '/store')!.state.segments.keys()]

test('a state is read back, file numbers included', () => {
  const { disk, log } = begin()
  const number = log.allocateFile()
  log.append({ addSegments: [{ number, salt: 9 }], sequence: 7 })
  const { state, tail } = readManifest(disk, '/store')!
  expect(state).toEqual(log.state)
  expect(state).toMatchObject({ sequence: 7, nextFile: number + 1 })
  expect(tail.bytes).toBe(0)
})

test('an edit is durable after sync, and a new manifest replaces the old one whole', async () => {
  const { disk, log } = begin()
  log.append({ addSegments: [{ number: 10, salt: 9 }] })
  expect(segmentsOf(disk)).toEqual([10])
  expect(segmentsOf(disk.crashClone(0, 1))).toEqual([])
  await log.syncLater()
  expect(segmentsOf(disk.crashClone(0, 1))).toEqual([10])
  const first = log.path
  // Append enough edits to force a manifest rotation.
  for (let i = 0; i < 5; i++) log.append({ recordLog: { unsyncedIn: String(i).repeat(300_000) } })
  log.append({ addSegments: [{ number: 11, salt: 9 }] })
  expect(log.path).not.toBe(first)
  log.sync()
  expect(segmentsOf(disk.crashClone(0, 1))).toEqual([10, 11])
  log.close()
  expect(disk.openFiles).toBe(0)
})

test('a failed append changes nothing; what was appended before it still has to be synced', async () => {
  const { disk, storage, log } = begin()
  log.append({ addSegments: [{ number: 10, salt: 9 }] })
  storage.rule = ({ operation }) => (operation === 'append' ? 'short' : undefined)
  expect(() => log.append({ addSegments: [{ number: 11, salt: 9 }] })).toThrow(
    expect.objectContaining({ code: 'CASKADE_DISK_FULL' }),
  )
  expect([...log.state.segments.keys()]).toEqual([10])
  expect(segmentsOf(disk.processCrashClone())).toEqual([10])
  await log.syncLater()
  expect(segmentsOf(disk.crashClone(0, 1))).toEqual([10])
  storage.rule = () => undefined
  log.append({ addSegments: [{ number: 12, salt: 9 }] })
  await log.syncLater()
  expect(segmentsOf(disk.crashClone(0, 1))).toEqual([10, 12])
})

test('on a full disk, tries to begin a new manifest leave no files behind', () => {
  const { disk, storage, log } = begin()
  storage.rule = ({ operation }) => (operation === 'append' ? 'short' : undefined)
  const files = disk.list('/store')
  for (let i = 0; i < 5; i++) expect(() => log.append({})).toThrow()
  expect(disk.list('/store')).toEqual(files)
  storage.rule = () => undefined
  log.append({ addSegments: [{ number: 10, salt: 9 }] })
  expect(segmentsOf(disk)).toEqual([10])
})

test('a failed sync is never forgotten', async () => {
  const { storage, log } = begin()
  log.append({ addSegments: [{ number: 10, salt: 9 }] })
  storage.rule = ({ operation }) => (operation === 'sync' ? 'EIO' : undefined)
  await expect(log.syncLater()).rejects.toMatchObject({ code: 'CASKADE_IO' })
  storage.rule = () => undefined
  await expect(log.syncLater()).rejects.toMatchObject({ code: 'CASKADE_IO' })
  expect(() => log.sync()).toThrow(expect.objectContaining({ code: 'CASKADE_IO' }))
  expect(() => log.append({})).toThrow(expect.objectContaining({ code: 'CASKADE_IO' }))
  expect(storage.injected).toHaveLength(1)
})

test('a power cut in the middle of a new manifest leaves the old one or the new one', () => {
  const { disk, log } = begin()
  log.append({ addSegments: [{ number: 10, salt: 9 }] })
  log.sync()
  const clones: PowerCutStorage[] = []
  disk.onChange = () => {
    for (const p of [0, 0.5, 1]) clones.push(disk.crashClone(p, clones.length))
  }
  ManifestLog.begin(disk, '/store', log.state)
  expect(clones.length).toBeGreaterThan(20)
  for (const clone of clones) expect(segmentsOf(clone)).toEqual([10])
})

const failure = (code: string, message?: string) => expect.objectContaining({ code, ...(message && { message }) })
const segment = (number: number) => ({ addSegments: [{ number, salt: 1 }] })

/** Begins `MANIFEST-000100`, and records the calls after that. */
function recorded(...names: string[]) {
  const files = new RecordedDisk('LOCK', ...names)
  const log = ManifestLog.begin(files.storage, '/store', stateOf({ nextFile: 100 }))
  files.takeCalls()
  return { files, log, path: log.path }
}

describe('readManifest', () => {
  test.each(['000001.sst', '000001.log', '000001.data'])('reports a missing CURRENT beside %s', (name) => {
    const others = ['notes', '000002.log.bak', 'changelog']
    expect(readManifest(new RecordedDisk(...others).storage, '/store')).toBeUndefined()
    expect(() => readManifest(new RecordedDisk(name, ...others).storage, '/store')).toThrow(
      `/store/CURRENT is damaged at offset 0: the file is missing, although the directory has 1 data files (${name}, …)`,
    )
  })

  test('reports a torn tail, and fails on a manifest that is missing or has no edit', () => {
    const { files, log, path } = recorded()
    const read = () => readManifest(files.disk, '/store')
    const tail = { offset: files.disk.size(path), bytes: 3 }
    files.append(path, 'xyz')
    expect(read()).toEqual({ state: log.state, path, tail })
    files.write(path, encodeManifestHeader(1))
    expect(read).toThrow(`${path} is damaged at offset 16: it contains no complete manifest record`)
    files.disk.remove(path)
    expect(read).toThrow(`${path} is damaged at offset 0: the file is missing, although CURRENT refers to it`)
  })
})

describe('a new manifest', () => {
  const name = 'MANIFEST-000101'

  test('is durable before CURRENT names it, and the old one is removed last', () => {
    const { files, log } = recorded()
    log.append({ sequence: 5 })
    files.takeCalls()
    log.rewrite()
    log.sync()
    expect(files.takeCalls()).toEqual([
      ...['remove', 'create', 'append', 'append', 'sync'].map((operation) => `${operation} ${name}`),
      ...['remove', 'create', 'append', 'sync'].map((operation) => `${operation} CURRENT.tmp`),
      ...['syncDirectory /store', 'rename CURRENT', 'syncDirectory /store', 'remove MANIFEST-000100'],
    ])
    expect(files.disk.openFiles).toBe(1)
  })

  test.each([
    [`sync ${name}`, false],
    ['syncDirectory /store', false],
    ['rename CURRENT', true],
  ])('that fails at "%s" is kept only if CURRENT may name it, and the next edit starts another', (call, isKept) => {
    const { files, log } = recorded()
    files.failOnce(call)
    expect(() => log.rewrite()).toThrow(failure('CASKADE_IO'))
    expect([files.disk.list('/store').includes(name), files.disk.openFiles]).toEqual([isKept, 1])
    for (const sequence of [1, 2]) log.append({ sequence })
    expect(log.path).toBe('/store/MANIFEST-000102')
  })

  test('is begun by the first edit after a resume, and not before', async () => {
    const files = new RecordedDisk()
    const path = files.writeManifest({})
    const log = ManifestLog.resume(files.storage, '/store', stateOf({ nextFile: 101 }), path)
    log.sync()
    await log.syncLater()
    expect([log.hasBegun, log.findDamage(), files.takeCalls()]).toEqual([false, undefined, []])
    log.beginIfDue()
    expect([log.hasBegun, files.disk.list('/store')]).toEqual([true, ['CURRENT', name]])
  })

  test.each([
    ['1 MiB', 0, () => 1 << 20],
    ['four times its snapshot', 300_000, (snapshotBytes: number) => 4 * snapshotBytes],
  ])('is begun once the old one exceeds %s', (_, padding, limitOf) => {
    const files = new RecordedDisk()
    const padded = (bytes: number) => ({ recordLog: { unsyncedIn: 'x'.repeat(bytes) } })
    const log = ManifestLog.begin(files.disk, '/store', stateOf({ nextFile: 100, ...padded(padding) }))
    const { path } = log
    const snapshotBytes = files.disk.size(path)!
    const overheadBytes = encodeEdit({ ...padded(0), nextFile: 101 }, 0).length
    log.append(padded(limitOf(snapshotBytes) - snapshotBytes - overheadBytes))
    log.append(padded(0))
    expect(log.path).toBe(path)
    log.beginIfDue()
    expect(log.path).toBe(`/store/${name}`)
  })

  test('raises the format, which never goes back, and stays as it was after a failure', () => {
    const { files, log } = recorded()
    files.failOnce(`create ${name}`)
    expect(() => log.raiseFormat(3)).toThrow(failure('CASKADE_IO'))
    expect(log.state.format).toBe(1)
    log.raiseFormat(3)
    files.takeCalls()
    for (const version of [2, 3]) log.raiseFormat(version)
    expect([readManifest(files.disk, '/store')!.state.format, files.takeCalls()]).toEqual([3, []])
  })
})

describe('a sync', () => {
  /** Appends an edit and starts an fsync, which ends when `finish` is called, with `error` if one is given. */
  function syncing() {
    const files = new RecordedDisk()
    const create = vi.spyOn(files.disk, 'create')
    const log = ManifestLog.begin(files.storage, '/store', stateOf({ nextFile: 100 }))
    let finish = (_?: Error): void => {}
    vi.spyOn(create.mock.results[0]!.value as AppendFile, 'syncLater').mockImplementationOnce(
      () => new Promise((resolve, reject) => (finish = (error) => (error ? reject(error) : resolve()))),
    )
    log.append({ sequence: 1 })
    const synced = log.syncLater()
    return { files, log, synced, finish }
  }
  const syncsOf = (files: RecordedDisk): number => files.takeCalls().filter((call) => call.startsWith('sync ')).length

  test.each(['sync', 'syncLater'] as const)('by %s reaches the disk once for each batch of edits', async (method) => {
    const { files, log } = recorded()
    for (let round = 0; round < 2; round++) {
      log.append({})
      await log[method]()
      await log[method]()
      expect(syncsOf(files)).toBe(1)
    }
  })

  test.each([
    ['does not cover a later edit', false, 1],
    ['does not undo a later, complete sync', true, 0],
  ])('in flight %s', async (_, syncsMeanwhile, syncsLeft) => {
    const { files, log, synced, finish } = syncing()
    log.append({})
    if (syncsMeanwhile) log.sync()
    finish()
    await synced
    files.takeCalls()
    log.sync()
    expect(syncsOf(files)).toBe(syncsLeft)
  })

  test('in flight fails if a concurrent one has received the error', async () => {
    const { files, log, synced, finish } = syncing()
    files.failOnce('sync MANIFEST-000100')
    expect(() => log.sync()).toThrow(failure('CASKADE_IO'))
    finish()
    await expect(synced).rejects.toEqual(failure('CASKADE_IO'))
    expect(() => log.rewrite()).toThrow(failure('CASKADE_IO'))
  })

  test('of a manifest that has been replaced may fail without harm', async () => {
    const { log, synced, finish } = syncing()
    log.rewrite()
    finish(new Error('closed'))
    await synced
    log.append({ sequence: 2 })
    expect(log.state.sequence).toBe(2)
  })
})

describe('findDamage', () => {
  type Damage = (files: RecordedDisk, path: string) => unknown
  const cutTo =
    (bytes: number): Damage =>
    (files, path) =>
      files.write(path, files.disk.contentOf(path).slice(0, bytes))
  const snapshotEnd = 16 + encodeEdit(snapshotEdit(stateOf({ nextFile: 101 })), 0).length

  test.each<[string, Damage, string]>([
    ['an appended byte', (files, path) => files.append(path, 'x'), 'its end is damaged or missing'],
    ['a lost edit', cutTo(snapshotEnd), `offset ${snapshotEnd}: its end is damaged or missing`],
    ['a cut header', cutTo(3), 'only 3 bytes long'],
    [
      'a newer header',
      (files, path) => files.write(path, encodeManifestHeader(99)),
      'its header has changed since the store was opened',
    ],
    [
      'an encrypted header',
      (files, path) => files.write(path, encodeManifestHeader(256)),
      'its header has changed since the store was opened',
    ],
    [
      'a missing CURRENT',
      (files) => files.disk.remove('/store/CURRENT'),
      'CURRENT is damaged at offset 0: it no longer refers to the manifest',
    ],
    [
      'another manifest',
      (files) => files.writeManifest({ nextFile: 200 }),
      'it no longer refers to the manifest that the open store uses',
    ],
  ])('finds %s, in its own manifest and in an adopted one', (_, damage, text) => {
    const { files, log, path } = recorded()
    log.append({ sequence: 1 })
    const logs = [log, ManifestLog.resume(files.storage, '/store', log.state, path)]
    expect(logs.map((each) => each.findDamage())).toEqual([undefined, undefined])
    damage(files, path)
    for (const each of logs) expect(each.findDamage()?.message).toContain(text)
  })

  test('accepts the tail of its own failed edit, and throws errors that are no corruption', () => {
    const { files, log } = recorded()
    files.failOnce('append MANIFEST-000100', 'short')
    expect(() => log.append({ sequence: 1 })).toThrow(failure('CASKADE_DISK_FULL'))
    expect(log.findDamage()).toBeUndefined()
    files.failOnce('open CURRENT')
    expect(() => log.findDamage()).toThrow(failure('CASKADE_IO'))
  })
})

describe('the watch over the files', () => {
  function watching() {
    const { files, log } = recorded('000001.sst', '000002.log', '000003.log', '000004.log')
    const lost: string[] = []
    log.watchFiles(({ message }) => lost.push(message))
    for (const number of [2, 3, 4]) log.append(segment(number))
    log.append({ addTables: [tableEntryOf(1)], addSegments: [{ number: 3, salt: 1, end: 9 }], dropSegments: [2] })
    return { files, log, lost }
  }

  test.each([
    ['000001.sst', 'removed or moved'],
    ['000004.log', 'replaced'],
    ['MANIFEST-000100', 'replaced'],
  ])('reports once that %s was %s, and refuses all edits from then on', (name, what) => {
    const { files, log, lost } = watching()
    const message = `/store/${name} was ${what} while it was in use`
    if (what === 'replaced') files.write(`/store/${name}`, 'a copy')
    else files.disk.remove(`/store/${name}`)
    for (let second = 0; second < 3; second++) files.disk.passSecond()
    if (what === 'replaced') expect(() => log.checkLog()).toThrow(message)
    expect(() => log.append({})).toThrow(message)
    expect(lost).toEqual([message])
  })

  test('accepts a copy of a finished segment, and ends with the manifest', () => {
    const { files, log, lost } = watching()
    files.write('/store/000003.log', 'a copy')
    files.disk.passSecond()
    log.close()
    files.disk.remove('/store/CURRENT')
    files.disk.passSecond()
    expect([lost, log.hasBegun]).toEqual([[], false])
  })

  test.each([
    ['LOCK', (log: ManifestLog) => log.append({})],
    ['CURRENT', (log: ManifestLog) => log.rewrite()],
  ])('keeps a directory without its %s from being written', (name, write) => {
    const { files, log } = recorded()
    files.disk.remove(`/store/${name}`)
    expect(() => write(log)).toThrow(`/store/${name} was removed or moved`)
    expect(files.takeCalls()).toEqual([])
  })

  test('does not hide a bug', () => {
    const { files, log, lost } = watching()
    vi.spyOn(files.disk, 'identify').mockImplementationOnce(() => {
      throw new TypeError('a bug')
    })
    expect(() => log.checkFiles()).toThrow(TypeError)
    log.append({})
    expect(lost).toEqual([])
  })
})

test('a read-only manifest refuses edits, and neither watches nor verifies files', () => {
  const files = new RecordedDisk()
  const every = vi.spyOn(files.disk, 'every')
  const log = ManifestLog.readOnly(files.storage, '/store', emptyState())
  log.watchFiles(() => {})
  const identify = vi.spyOn(files.disk, 'identify')
  log.checkFiles()
  expect(() => log.append({})).toThrow(failure('CASKADE_READ_ONLY', '/store is open read-only'))
  log.close()
  expect([log.findDamage(), every.mock.calls, identify.mock.calls]).toEqual([undefined, [], []])
})

test.each([
  ['nextFile', 'the next file number must not go back from 101 to 100'],
  ['sequence', 'the flushed sequence must not go back from 5 to 4'],
] as const)('if %s goes back, nothing more is written, but earlier edits can be synced', (counter, rule) => {
  const { files, log } = recorded()
  const failures: string[] = []
  log.watchFiles(({ message }) => failures.push(message))
  log.append({ sequence: 5 })
  files.takeCalls()
  log.state[counter]--
  expect(ruleBrokenBy(() => log.append({}))).toBe(rule)
  log.state[counter]++
  expect([() => log.append({}), () => log.beginIfDue(), () => log.rewrite()].map(ruleBrokenBy)).toEqual([
    rule,
    rule,
    rule,
  ])
  log.sync()
  expect([failures, files.takeCalls()]).toEqual([[expect.stringContaining(rule)], ['sync MANIFEST-000100']])
})
