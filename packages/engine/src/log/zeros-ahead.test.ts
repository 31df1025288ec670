import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { type OpenOptions, openRecordLog, openStore } from '../index.js'
import { isCopyOnWrite } from '../io/copy-on-write.js'
import { Descriptor } from '../io/descriptor.js'
import { Memtable } from '../lsm/memtable/memtable.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'

const writesZeros = process.platform === 'linux' && !isCopyOnWrite(tmpdir())
const keys = Array.from({ length: 24 }, (_, i) => Buffer.from(`key${100 + i}`))
const storedValue = (key: Buffer): Buffer => Buffer.alloc(1500, key)

/** Stops the clock, so that all fsyncs form a series. `zeros.pages` counts the attempts to write a page of zeros. */
function setUp({ fails = false } = {}) {
  const directory = fs.mkdtempSync(join(tmpdir(), 'caskade-zeros-'))
  const zeros = { pages: 0 }
  const { write } = Descriptor.prototype
  vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  vi.spyOn(Descriptor.prototype, 'write').mockImplementation(function (this: Descriptor, bytes, ...rest) {
    const isZeros = this.path.endsWith('.log') && bytes.length === 4096 && !bytes.some(Boolean)
    if (isZeros) zeros.pages++
    if (isZeros && fails) throw new Error('ENOSPC')
    write.call(this, bytes, ...rest)
  })
  onTestFinished(() => {
    vi.restoreAllMocks()
    fs.rmSync(directory, { recursive: true })
  })
  return { path: join(directory, 'store'), copy: join(directory, 'copy'), zeros }
}

describe.each<OpenOptions>([
  {},
  { mmap: 'off' },
  { store: 'bitcask' },
  { encryption: { keys: [Buffer.alloc(32, 1)] } },
])('with the options %j', (options) => {
  test.each([false, true])('zeros spare the writes made during an fsync (writing them fails: %s)', async (fails) => {
    const { path, copy, zeros } = setUp({ fails })
    await using store = await openStore(path, { ...options, durability: 'sync' })
    const { fdatasync } = fs
    const pending = [...keys]
    const put = (key = pending.shift()): unknown => key && store.putSync(key, storedValue(key))
    vi.spyOn(fs, 'fdatasync').mockImplementation((fd, callback) => {
      fdatasync(fd, callback)
      put()
    })
    for (put(); pending.length > 0;) await store.sync()
    await store.sync()
    expect(zeros.pages > 0).toBe(writesZeros)
    // The copy is what a kill would leave.
    fs.cpSync(path, copy, { recursive: true })
    const events: string[] = []
    await using after = await openStore(copy, { ...options, onEvent: ({ name }) => events.push(name) })
    expect(keys.map((key) => Buffer.from(after.getSync(key)!))).toEqual(keys.map(storedValue))
    expect(events).not.toContain('tail-cut')
  })
})

test('zeros spare the uncommitted records of a record log', async () => {
  const { path, zeros } = setUp()
  const log = await openRecordLog(path)
  for (const key of keys) {
    log.commit()
    log.append(Buffer.alloc(5000, key), 0, 5000)
    await log.sync()
  }
  log.commit()
  await log.sync()
  await log.close()
  expect(zeros.pages > 0).toBe(writesZeros)
  const stored = fs.readFileSync(join(path, fs.readdirSync(path).find((name) => name.endsWith('.log'))!))
  expect(keys.filter((key) => !stored.includes(Buffer.alloc(5000, key)))).toEqual([])
})

test('a sealed segment, which may have been truncated, gets no zeros', () => {
  const disk = new PowerCutStorage({ mapped: true })
  disk.makeDirectory('/d')
  const ends: number[] = []
  const file = Object.assign(disk.createSegment('/d/1', 1 << 16), { zeroAhead: (end: number) => ends.push(end) })
  const segment = Memtable.create(1, file, 1)
  segment.markSynced(segment.end)
  segment.seal()
  segment.markSynced(segment.end)
  expect(ends).toEqual([4096])
})
