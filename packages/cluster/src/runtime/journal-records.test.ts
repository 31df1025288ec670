import { openInlineRecordLog, PowerCutStorage, rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import type { ByteReader } from '../wire/byte-reader.js'
import { JournalRecords } from './journal-records.js'

const textOf = (reader: ByteReader) => Buffer.from(reader.bytes(reader.remaining)).toString()

async function open(disk: PowerCutStorage) {
  const log = await openInlineRecordLog(disk, { segmentBytes: 8 << 10 })
  const records = new JournalRecords(log)
  const found: [offset: number, text: string][] = []
  records.replay((reader, offset) => found.push([offset, textOf(reader)]))
  const add = (text: string) => {
    records.begin().bytes(Buffer.from(text))
    return records.end()
  }
  return { log, records, found, add }
}

// These bytes must never change, because existing logs must stay readable.
test('the records of a commit are one record of the log, with the bytes of format version 2', async () => {
  const { log, add } = await open(new PowerCutStorage({ mapped: true }))
  log.append(Buffer.from('old!'), 0, 4)
  for (const texts of [['a', 'four', 'seven..'], ['b']]) {
    for (const text of texts) add(text)
    log.commit()
  }
  expect(
    Array.from(log.records(), ({ bytes, start, end }) => Buffer.from(bytes.subarray(start, end)).toString('hex')),
  ).toEqual([
    '6f6c6421',
    '06000000' + '0100000061000000' + '04000000666f7572' + '07000000736576656e2e2e0000000000',
    '06000000' + '0100000062000000',
  ])
})

test.each([true, false])('each record is found at its place, also after a crash (mapped %s)', async (mapped) => {
  for (let seed = 1; seed <= rounds(6, 3); seed++) {
    const random = new SeededRandom(seed)
    let disk = new PowerCutStorage({ mapped })
    let model: [offset: number, text: string][] = []
    for (let start = 0; start < 4; start++) {
      const { log, records, found, add } = await open(disk)
      expect(found.slice(found.length - model.length)).toEqual(model)
      let committed = model.length
      for (let step = 0; step < 200; step++) {
        const text = `${step};`.repeat(1 + random.below(random.chance(0.03) ? 3000 : 30))
        // The log begins with records of format version 1.
        const offset = start === 0 && step <= 20 ? log.append(Buffer.from(text), 0, text.length) : add(text)
        expect(offset).toBeGreaterThan(model.at(-1)?.[0] ?? 0)
        expect(offset).toBeLessThan(log.end)
        model.push([offset, text])
        const [someOffset, someText] = random.pick(model)
        expect(textOf(records.read(someOffset))).toBe(someText)
        if (random.chance(0.8)) continue
        log.commit()
        if (random.chance(0.1)) {
          records.dropBefore(someOffset)
          model = model.filter(([each]) => each >= someOffset)
        }
        committed = model.length
      }
      model = model.slice(0, committed)
      disk = disk.processCrashClone()
    }
  }
})
