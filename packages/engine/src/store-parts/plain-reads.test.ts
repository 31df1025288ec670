import { describe, expect, test } from 'vitest'
import { viewOf } from '../bytes/bytes.js'
import type { Store } from '../interface/store.js'
import { footerBytes } from '../lsm/table/table-format.js'
import { openInlineBitcask } from '../testing/inline-bitcask.js'
import { openInlineRecordLog } from '../testing/inline-record-log.js'
import { openInline } from '../testing/inline-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'

const keys = Array.from({ length: 100 }, (_, i) => Buffer.from(`key${100 + i}`))
const key = keys[50]!
const textOf = (each: Uint8Array) => `the value of ${each}`
const tables = { blockBytes: 1024, bloomBitsPerKey: 10, compression: 'none' } as const
const openLsm = (disk: PowerCutStorage, readOnly = false) => openInline(disk, { tables, readOnly })
const fill = (store: Store) => {
  for (const each of keys) store.putSync(each, Buffer.from(textOf(each)))
}

function flip(disk: PowerCutStorage, text: string, directory = '/store'): void {
  const files = disk.list(directory).map((name) => disk.contentOf(`${directory}/${name}`))
  const content = files.find((each) => Buffer.from(each).includes(text))!
  content[Buffer.from(content).indexOf(text)]! ^= 1
}

const readers: Record<string, (store: Store) => unknown> = {
  borrow: (store) => store.borrow(key, 0, key.length),
  'a prefetched borrow': (store) => {
    const both = Buffer.concat([key, keys[0]!])
    store.prefetch(both, Int32Array.of(0, 6, 6, 12), 2)
    store.borrow(both, 0, 6)
  },
  getEntry: (store) => store.getEntry(key),
  'getSync in a batch': (store) => store.atomic(() => store.getSync(key)),
  scan: (store) => [...store.scan()],
  'a reverse scan': (store) => [...store.scan({ reverse: true })],
  borrowRange: (store) => [...store.borrowRange()],
}
const places: Record<string, (store: Store) => unknown> = {
  'the log': () => {},
  'a flushed file': (store) => store.flush(),
  'a compacted file': (store) => store.compactRange(),
}

describe.for([
  ['lsm', openLsm],
  ['bitcask', openInlineBitcask],
] as const)('%s', ([, open]) => {
  const cases = Object.keys(places).flatMap((place) =>
    [...Object.keys(readers), 'a compaction'].map((reader) => ({ place, reader })),
  )
  test.for(cases)('$reader meets a bit that flips in $place after it was verified', async ({ place, reader }) => {
    for (const isBatch of [false, true]) {
      const disk = new PowerCutStorage({ mapped: true })
      const store = await open(disk)
      if (isBatch) store.atomic(() => fill(store))
      else fill(store)
      await places[place]!(store)
      for (const read of Object.values(readers)) read(store)
      flip(disk, textOf(key))
      const read = readers[reader] ?? (() => store.delete(keys[1]!).then(() => store.compactRange()))
      await expect(async () => read(store)).rejects.toThrow('is damaged')
      await store.close()
    }
  })
})

test('a replayed segment is verified again', async () => {
  const first = new PowerCutStorage({ mapped: true })
  const writer = await openLsm(first)
  writer.atomic(() => fill(writer))
  await writer.sync()
  const disk = first.crashClone(1, 1)
  const store = await openLsm(disk, true)
  expect([...store.scan()]).toHaveLength(keys.length)
  flip(disk, textOf(key))
  expect(() => store.getEntry(key)).toThrow('is damaged')
})

test('damage to the filter and index of an open table hides no record', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await openLsm(disk)
  fill(store)
  await store.flush()
  const content = disk.contentOf(`/store/${disk.list('/store').find((name) => name.endsWith('.sst'))}`)
  content.fill(0, viewOf(content).getUint32(content.length - footerBytes, true))
  expect(keys.map((each) => String(store.getEntry(each)?.value))).toEqual(keys.map(textOf))
})

test('a record log verifies each record of a large frame at every read', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const log = await openInlineRecordLog(disk)
  const records = keys.map((each) => Buffer.from(textOf(each)))
  const appended = records.map((record) => log.append(record, 0, record.length))
  log.commit()
  const content = disk.contentOf(`/records/${disk.list('/records').find((name) => name.endsWith('.log'))}`)
  for (const [i, place] of appended.entries()) {
    log.read(place)
    // Vary the offset, so that across all records every byte of the header and the value gets a bit flip.
    const at = Buffer.from(content).indexOf(records[i]!) - 20 + (i % 39)
    content[at]! ^= 1
    expect(() => log.read(place)).toThrow('is damaged')
    content[at]! ^= 1
  }
  await log.close()
})

test.for([8 << 10, 2 << 20])(
  'a record log verifies the part that is read of a record with %i bytes',
  async (length) => {
    const disk = new PowerCutStorage({ mapped: true })
    const log = await openInlineRecordLog(disk)
    const record = Buffer.alloc(length)
    record.write('the part', 5000)
    const place = log.append(record, 0, length)
    log.commit()
    for (let times = 0; times < 3; times++) log.read(place, 5000, 5008)
    await null
    flip(disk, 'the part', '/records')
    expect(() => log.read(place, 5000, 5008)).toThrow('is damaged')
    expect(() => log.verifyPart(place, 100, 6000)).toThrow('is damaged')
    await log.close()
  },
)
