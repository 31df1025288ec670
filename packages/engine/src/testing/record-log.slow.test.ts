import { describe, expect, test } from 'vitest'
import type { RecordLog } from '../interface/record-log.js'
import { openInlineRecordLog, recordLogCases } from './inline-record-log.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const textOf = ({ bytes, start, end }: { bytes: Uint8Array; start: number; end: number }) =>
  Buffer.from(bytes.subarray(start, end)).toString()
const add = (log: RecordLog, text: string) => log.append(bytes(`<${text}>`), 1, bytes(text).length + 1)
const contentOf = (log: RecordLog, from?: number) =>
  Array.from(log.records(from), (record) => [record.place, textOf(record)] as const)

type Model = (readonly [position: number, text: string])[]

describe.each(recordLogCases)('$name', ({ mapped, open: openLog }) => {
  test('extends the last record until it is committed, by multiples of 4 bytes', async () => {
    const log = await openLog(new PowerCutStorage({ mapped }))
    const extend = (text: string) => log.extend(bytes(`<${text}>`), 1, text.length + 1)
    expect(extend('none')).toBe(false)
    const odd = add(log, 'odd')
    expect(extend('none')).toBe(false)
    const position = add(log, 'one ')
    expect([extend('two '), extend('odd'), extend('six ')]).toEqual([true, false, true])
    expect(log.end).toBeGreaterThanOrEqual(position + 3)
    log.commit()
    expect(extend('late')).toBe(false)
    expect(contentOf(log)).toEqual([
      [odd, 'odd'],
      [position, 'one two six '],
    ])
    await log.close()
  })

  /** Returns a log with 64 KiB segments and 95 KiB of records, whose next segment is prepared. */
  async function busyLog() {
    const disk = new PowerCutStorage({ mapped })
    const log = await openLog(disk, { segmentBytes: 64 << 10 })
    for (let i = 0; i < 95; i++) {
      add(log, 'x'.repeat(1000))
      log.commit()
    }
    await log.sync()
    const resize = async (calls: number) => {
      for (let i = 0; i < calls; i++) {
        log.resize(8 << 10)
        await new Promise(setImmediate)
      }
    }
    return { disk, log, resize }
  }

  test('replaces an oversized segment after resize, so that all its space can be freed', async () => {
    const { disk, log, resize } = await busyLog()
    const sealedBytes = log.bytesBefore(log.end)
    log.resize(32 << 10)
    await resize(1)
    expect([sealedBytes, log.bytesBefore(log.end), log.bytesBefore(0)]).toEqual([64 << 10, 64 << 10, 0])
    await resize(3)
    const last = add(log, 'last')
    log.commit()
    const [used, freed] = [disk.usedBytes, log.bytesBefore(last)]
    expect(freed).toBeGreaterThan(95_000)
    log.dropBefore(last)
    await expect.poll(() => used - disk.usedBytes).toBeGreaterThan(0.95 * freed)
    for (let i = 0; i < 20; i++) {
      add(log, 'y'.repeat(1000))
      log.commit()
    }
    // Each small segment holds three of these records.
    expect(log.bytesBefore(log.end)).toBe(6 * (8 << 10))
    await log.close()
    await using again = await openLog(disk)
    expect([contentOf(again)[0], contentOf(again).length]).toEqual([[last, 'last'], 21])
  })

  test('keeps an oversized segment while it has uncommitted records, or the disk is full', async () => {
    const { disk, log, resize } = await busyLog()
    add(log, 'pending')
    await resize(3)
    log.commit()
    disk.totalBytes = disk.usedBytes + 4096
    await resize(3)
    expect(log.bytesBefore(log.end)).toBe(64 << 10)
    expect(() => log.resize(1000)).toThrow('segmentBytes must be at least 8192, got 1000')
    await log.close()
  })

  test('throws CASKADE_CLOSED from an iteration that begins or continues after the log is closed', async () => {
    const log = await openLog(new PowerCutStorage({ mapped }))
    add(log, 'first')
    log.rotate()
    add(log, 'second')
    log.commit()
    const running = log.records()[Symbol.iterator]()
    running.next()
    await log.close()
    const closed = expect.objectContaining({ code: 'CASKADE_CLOSED' })
    expect(() => contentOf(log)).toThrow(closed)
    expect(() => running.next()).toThrow(closed)
  })

  test('does what an array does, also when it is closed and opened in between', async () => {
    const seed = Number(process.env.CASKADE_SEED ?? 1)
    for (let round = 0; round < rounds(40, 4); round++) {
      const random = new SeededRandom(seed * 1000 + round)
      const disk = new PowerCutStorage({ mapped })
      let log = await openLog(disk)
      let model: Model = []
      let committed = 0
      /**
       * Calls `dropBefore`, and updates the model. The log removes only entire segments that have no record at or after
       * `position`.
       */
      const drop = (position: number) => {
        log.commit()
        log.dropBefore(position)
        const [oldest = log.end] = contentOf(log).map(([first]) => first)
        expect(oldest).toBeLessThanOrEqual(position)
        model = model.filter(([each]) => each >= oldest)
        committed = model.length
      }
      for (let step = 0; step < 400; step++) {
        const label = `seed ${seed}, round ${round}, step ${step}`
        const action = random.below(100)
        if (action < 60) {
          const { end } = log
          const text = `${step} `.repeat(random.below(random.chance(0.05) ? 8000 : 60))
          const position = add(log, text)
          expect(position, label).toBeGreaterThanOrEqual(end)
          expect(log.end, label).toBeGreaterThan(position)
          expect(Number.isSafeInteger(position), label).toBe(true)
          model.push([position, text])
        } else if (action < 90) {
          log.commit()
          committed = model.length
          if (action >= 85) {
            await log.sync()
            expect(log.syncedEnd, label).toBe(log.end)
          }
        } else if (action < 94 && model.length > 0) drop(random.pick(model)[0])
        else if (action < 96) {
          await log.close()
          committed = model.length
          expect(disk.openFiles, label).toBe(0)
          log = await openLog(disk)
          expect(log.lostUnsynced, label).toBe(false)
        }
        if (step % 10 === 0) {
          const from = random.below(model.length + 1)
          const found = contentOf(log, from === 0 ? undefined : (model[from]?.[0] ?? log.end))
          expect(found, label).toEqual(model.slice(from, Math.max(from, committed)))
        }
        for (let i = 0; i < 3 && model.length > 0; i++) {
          const [position, text] = random.pick(model)
          expect(textOf(log.read(position)), label).toBe(text)
        }
      }
      await log.close()
      expect(disk.openFiles).toBe(0)
    }
  })

  test('a commit that outgrows several segments is atomic, and its records keep their places', async () => {
    const disk = new PowerCutStorage({ mapped })
    const log = await openLog(disk)
    add(log, 'before')
    log.commit()
    const model = contentOf(log)
    for (let i = 0; i < 300; i++) {
      const text = `${i} `.repeat(100)
      model.push([add(log, text), text])
    }
    expect(disk.list('/records').filter((name) => name.endsWith('.log')).length).toBeGreaterThan(2)
    expect(model.map(([position]) => textOf(log.read(position)))).toEqual(model.map(([, text]) => text))
    for (const left of [log, await openLog(disk.processCrashClone())])
      expect(contentOf(left)).toEqual(model.slice(0, 1))
    await log.sync()
    expect(log.syncedEnd).toBeLessThanOrEqual(model[1]![0])
    log.commit()
    const left = await openLog(disk.processCrashClone())
    for (const each of [log, left]) expect(contentOf(each)).toEqual(model)
    left.dropBefore(model[1]![0])
    expect(contentOf(left)).toEqual(model.slice(1))
    expect(model.slice(1).map(([position]) => textOf(left.read(position)))).toEqual(
      model.slice(1).map(([, text]) => text),
    )
  })
})

test.each([true, false])('damaged records are left out and reported, mapped %s', async (mapped) => {
  const seed = Number(process.env.CASKADE_SEED ?? 1)
  let damaged = 0
  for (let round = 0; round < rounds(300, 60); round++) {
    const label = `seed ${seed}, round ${round}`
    const random = new SeededRandom(seed * 1000 + round)
    let disk = new PowerCutStorage({ mapped })
    const log = await openInlineRecordLog(disk)
    for (let i = 0; i < 200; i++) {
      add(log, `${i} `.repeat(random.below(100)))
      if (random.chance(0.5)) log.commit()
    }
    log.commit()
    await log.sync()
    const model = contentOf(log)
    if (random.chance(0.5)) await log.close()
    else disk = disk.processCrashClone()
    const path = `/records/${random.pick(disk.list('/records').filter((name) => name.endsWith('.log')))}`
    const content = disk.contentOf(path).slice()
    // Corrupt bytes after the segment header.
    const start = 4096 + random.below(content.length - 4096)
    for (let at = start; at < Math.min(start + random.pick([1, 512, 4096]), content.length); at++) content[at]! ^= 0x5a
    disk.putFile(path, content)
    let reports = 0
    const options = { onDamage: () => reports++ }
    let again = await openInlineRecordLog(disk, options)
    const left = contentOf(again)
    const positions = new Set(left.map(([position]) => position))
    expect(left, label).toEqual(model.filter(([position]) => positions.has(position)))
    expect(reports > 0, label).toBe(left.length < model.length)
    for (const [position, text] of left) expect(textOf(again.read(position)), label).toBe(text)
    if (reports > 0) damaged++
    const position = add(again, 'new')
    again.commit()
    expect(contentOf(again), label).toEqual([...left, [position, 'new']])
    await again.close()
    again = await openInlineRecordLog(disk, options)
    expect(contentOf(again), label).toEqual([...left, [position, 'new']])
    again.dropBefore(position)
    reports = 0
    expect(contentOf(again), label).toEqual([[position, 'new']])
    expect(reports, label).toBe(0)
    await again.close()
    expect(disk.openFiles, label).toBe(0)
  }
  expect(damaged).toBeGreaterThan(10)
})

test('damage in the segment that is being written is found by a read, and can be dropped', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  let reports = 0
  const log = await openInlineRecordLog(disk, { onDamage: () => reports++ })
  const position = add(log, '1000 euro')
  log.commit()
  const open = add(log, 'not committed')
  const content = disk.contentOf(`/records/${disk.list('/records').find((name) => name.endsWith('.log'))}`)
  content[Buffer.from(content).indexOf('1000 euro')]! ^= 1
  expect(() => log.read(position)).toThrow('does not match its checksum')
  expect(reports).toBe(1)
  expect(textOf(log.read(open))).toBe('not committed')
  log.rotate()
  log.dropBefore(log.end)
  const next = add(log, 'next')
  await log.close()
  expect(contentOf(await openInlineRecordLog(disk))).toEqual([[next, 'next']])
})
