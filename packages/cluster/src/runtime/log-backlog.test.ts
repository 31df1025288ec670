import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openRecordLog, type RecordLogOptions } from '@caskade/engine'
import { type GatheringLog, realRuntime } from '@caskade/engine/internal'
import { lendingLog } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { StoredChunk } from '../strong/journal/backlog-storage.js'
import type { Entry } from '../strong/journal/entry.js'
import { PartitionJournal } from '../strong/journal/partition-journal.js'
import { LogBacklog } from './log-backlog.js'
import { LogJournal } from './log-journal.js'

const until = <T>(get: () => T) => vi.waitUntil(get, { timeout: 60_000, interval: 5 })

const entryOf = (number: number, term = 1) => ({ term, time: number, writes: Buffer.from(`writes ${number}`) })
const textsOf = (entries: readonly Entry[]) =>
  entries.map(({ term, time, writes }) => `${term} ${time} ${Buffer.from(writes)}`)

/** A journal on disk, and the directory for its backlog. */
async function setUp(encryption?: RecordLogOptions['encryption']) {
  const parent = mkdtempSync(join(tmpdir(), 'caskade-backlog-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const log = (await openRecordLog(join(parent, 'journal'), { encryption, segmentBytes: 1 << 16 })) as GatheringLog
  onTestFinished(() => log.close())
  const storage = new LogJournal(log, { onSynced() {}, onSyncFailed() {} })
  const directory = join(parent, 'backlog')
  const journals = [0, 1].map(() => new PartitionJournal(storage))
  const append = (partition: number, entry: Entry): void => {
    const journal = journals[partition]!
    journal.appendOffset(
      entry.term,
      storage.append(partition, { number: journal.last, term: journal.lastTerm }, entry, 0),
    )
    storage.commit()
  }
  const start = (copiesRecords: () => boolean, onUnreadable = () => {}) => {
    const backlog = new LogBacklog(
      {
        directory,
        bytesMax: 100,
        runtime: realRuntime,
        encryption,
        wake() {},
        onUnreadable,
        journal: log,
        copiesRecords,
      },
      async (...parameters) => lendingLog(await openRecordLog(...parameters)),
    )
    onTestFinished(() => backlog.close())
    return backlog
  }
  return { directory, storage, journals, append, start }
}

async function withThreeChunks(copiesRecords: boolean) {
  const { directory, journals, append, start } = await setUp()
  const backlog = start(() => copiesRecords)
  expect([backlog.stored(), existsSync(directory)]).toEqual([[], false])
  for (const number of [1, 2, 3]) append(0, entryOf(number))
  backlog.copy([journals[0]!.spanAfter(0, 0, 3)], 1)
  expect(await until(() => backlog.copied())).toHaveLength(3)
  expect(backlog.hasFreeSpace(0)).toBe(false)
  await backlog.close()
  return { directory, journals, start: (onUnreadable?: () => void) => start(() => copiesRecords, onUnreadable) }
}

function damage(directory: string, text: string) {
  for (const name of readdirSync(directory).filter((each) => each.endsWith('.log'))) {
    const bytes = readFileSync(join(directory, name))
    if (bytes.includes(text))
      writeFileSync(join(directory, name), bytes.fill(0, bytes.indexOf(text), bytes.indexOf(text) + 1))
  }
}

test.each([false, true])(
  'a start leaves out a damaged chunk, and a read notices later damage (version 2: %s)',
  async (isNew) => {
    const { directory, start } = await withThreeChunks(isNew)
    damage(directory, 'writes 2')
    const backlog = start()
    const stored = await until(() => backlog.stored())
    const entries = stored.map(({ offset }) => backlog.read(offset).entries[0]!)
    expect(entries.map(({ time, writes }) => [time, Buffer.from(writes).toString()])).toEqual([
      [1, 'writes 1'],
      [3, 'writes 3'],
    ])
    damage(directory, 'writes 1')
    expect(() => backlog.read(stored[0]!.offset)).toThrow(expect.objectContaining({ code: 'CASKADE_CORRUPTION' }))
  },
)

test('a backlog that cannot be opened is reported, and begins anew', async () => {
  const { directory, journals, start } = await withThreeChunks(true)
  for (const name of readdirSync(directory)) writeFileSync(join(directory, name), 'garbage')
  const onUnreadable = vi.fn()
  const backlog = start(onUnreadable)
  expect(await until(() => backlog.stored())).toEqual([])
  expect([onUnreadable.mock.calls.length, backlog.bytes]).toEqual([1, 0])
  backlog.copy([journals[0]!.spanAfter(0, 2, 3)], 1)
  const [chunk] = await until(() => backlog.copied())
  expect(textsOf(backlog.read(chunk!.offset).entries)).toEqual(['1 3 writes 3'])
})

test.each([undefined, { keys: [Buffer.alloc(32, 1)] }])(
  'after the upgrade, chunks continue those of version 1, and the main thread reads no entry (%#)',
  async (encryption) => {
    const { storage, journals, append, start } = await setUp(encryption)
    const entries = Array.from({ length: 3000 }, (_, i) => entryOf(i + 1, 1 + Math.floor(i / 700)))
    for (const entry of entries) for (const partition of [0, 1]) append(partition, entry)
    const read = vi.spyOn(storage, 'read')
    const backlog = start(() => read.mock.calls.length > 0)
    const chunks: StoredChunk[] = []
    for (const [after, end] of [
      [0, 1000],
      [1000, 3000],
    ] as const) {
      backlog.copy(
        journals.map((journal, partition) => journal.spanAfter(partition, after, end)),
        4000,
      )
      chunks.push(...(await until(() => backlog.copied())))
    }
    expect(read).toHaveBeenCalledTimes(2000)
    await backlog.close()

    const restarted = start(() => true)
    expect(await until(() => restarted.stored())).toEqual(chunks)
    for (const partition of [0, 1]) {
      const own = chunks.filter((chunk) => chunk.partition === partition)
      expect(textsOf(own.flatMap(({ offset }) => restarted.read(offset).entries))).toEqual(textsOf(entries))
      expect(own.map(({ before }) => before)).toEqual([
        { number: 0, term: 0 },
        ...own.slice(0, -1).map(({ last }) => last),
      ])
      for (const { last } of own) expect(last.term).toBe(entries[last.number - 1]!.term)
    }
  },
)

test('a backlog that is closed or cleared during a copy stays usable', async () => {
  const { journals, start } = await withThreeChunks(true)
  const spans = [journals[0]!.spanAfter(0, 0, 3)]
  const closed = start()
  await until(() => closed.stored())
  closed.copy(spans, 1)
  await Promise.resolve()
  await closed.close()
  const backlog = start()
  expect((await until(() => backlog.stored())).length).toBeGreaterThanOrEqual(3)
  backlog.copy(spans, 1)
  backlog.clear()
  backlog.copy(spans, 1000)
  const chunks = await until(() => backlog.copied())
  expect(chunks.map(({ offset }) => backlog.read(offset).entries.length)).toEqual([3])
})
