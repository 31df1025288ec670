import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { available, map } from '@caskade/mmap'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { CorruptionError } from '../errors/errors.js'
import { Descriptor } from './descriptor.js'
import { MappedResidency } from './mapped-residency.js'

const fileBytes = 4 << 20

/** Maps a file whose pages are in memory only while `cache.isFull` is set. */
function coldFile() {
  const directory = fs.mkdtempSync(join(tmpdir(), 'caskade-residency-'))
  const path = join(directory, 'file')
  const fd = fs.openSync(path, 'w+')
  fs.ftruncateSync(fd, fileBytes)
  const mapping = map(fd)
  fs.closeSync(fd)
  onTestFinished(() => {
    vi.restoreAllMocks()
    mapping.close()
    fs.rmSync(directory, { recursive: true })
  })
  const cache = { isFull: false }
  const checks = vi.spyOn(mapping, 'resident').mockImplementation(() => ({ residentPages: +cache.isFull, pages: 1 }))
  const advise = vi.spyOn(mapping, 'advise')
  const reads = vi.spyOn(Descriptor.prototype, 'readLater')
  const onUnreadable = vi.fn()
  const residency = new MappedResidency(path, mapping, onUnreadable)
  return { path, mapping, cache, checks, advise, reads, onUnreadable, residency }
}

describe.skipIf(!available())('a load of mapped pages', () => {
  test('lets the event loop turn, and needs no thread if the disk is fast', async () => {
    const { residency, cache, reads } = coldFile()
    const order: string[] = []
    setImmediate(() => order.push('turn'))
    const loading = residency.load(0, 100, false)
    cache.isFull = true
    order.push(`loaded: ${await loading}`)
    expect([order, reads.mock.calls]).toEqual([['turn', 'loaded: true'], []])
  })

  test('reads its range in chunks, up to the end of the file', async () => {
    const { residency, reads } = coldFile()
    expect(await residency.load(fileBytes - (1 << 20) - 10, 2 << 20, false)).toBe(true)
    expect(reads.mock.calls.map(([, , length, offset]) => [offset, length])).toEqual([
      [fileBytes - (1 << 20) - 10, 1 << 20],
      [fileBytes - 10, 10],
    ])
  })

  test('of a deleted file asks for all its pages, in requests that every disk serves in full', async () => {
    const { residency, path, advise, checks } = coldFile()
    fs.rmSync(path)
    const requested = new Set<number>()
    const stepsOf = (offset = 0, length = 0) => Array.from({ length: length >> 17 }, (_, i) => (offset >> 17) + i)
    advise.mockImplementation((_, offset) => void requested.add(offset! >> 17))
    checks.mockImplementation((offset, length) => ({
      residentPages: +stepsOf(offset, length).every((step) => requested.has(step)),
      pages: 1,
    }))
    await residency.load(1 << 17, 3 << 20, false)
    expect([...requested]).toEqual(stepsOf(1 << 17, 3 << 20))
    expect(checks.mock.calls.length).toBeLessThan(10)
  })

  test('waits in at most two threads, and stops once its file is closed', async () => {
    const { residency, reads, mapping } = coldFile()
    const held: (() => void)[] = []
    reads.mockImplementation(() => new Promise((resolve) => held.push(resolve)))
    const loads = [0, 1, 2, 3, 4].map((page) => residency.load(page * 4096, 10, false))
    await expect.poll(() => held.length).toBe(2)
    held[0]!()
    await expect.poll(() => held.length).toBe(3)
    mapping.close()
    for (const release of held) release()
    expect([await Promise.all(loads), await residency.load(0, 10, true), held.length]).toEqual([
      [true, true, true, true, true],
      true,
      3,
    ])
  })

  test('polls if its file was deleted', async () => {
    const { residency, path, cache, checks } = coldFile()
    fs.rmSync(path)
    const loading = residency.load(0, 10, false)
    await expect.poll(() => checks.mock.calls.length).toBeGreaterThan(4)
    cache.isFull = true
    expect(await loading).toBe(true)
  })

  test('reports an unreadable sector', async () => {
    const { residency, path, reads, onUnreadable } = coldFile()
    reads.mockRejectedValue(new CorruptionError(path, 0, 'EIO'))
    expect([await residency.load(0, 10, false), onUnreadable.mock.calls.length]).toEqual([false, 1])
  })

  test('reads around after 1 MiB of loads, and starts again after one that may not', async () => {
    const { residency, cache, advise } = coldFile()
    cache.isFull = true
    const at = 1 << 20
    await residency.load(at, (1 << 20) - 4096, true)
    advise.mockClear()
    for (const mayReadAround of [true, true, false, true]) await residency.load(at, 10, mayReadAround)
    const page = ['will-need', at, 4096]
    const around = [
      ['will-need', at - (128 << 10), 128 << 10],
      ['will-need', at, 128 << 10],
      ['will-need', at + (128 << 10), 4096],
    ]
    expect(advise.mock.calls).toEqual([page, ...around, page, page])
  })
})
