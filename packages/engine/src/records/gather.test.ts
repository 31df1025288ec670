import { describe, expect, test } from 'vitest'
import type { CorruptionError } from '../errors/errors.js'
import { recordLogCases } from '../testing/inline-record-log.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import type { GatheredRecord, PieceList } from './gather-run.js'
import type { GatheringLog } from './stored-record-log.js'

const u32 = (number: number): Buffer => Buffer.from(Uint32Array.of(number).buffer)
const piece = (text: string): Buffer => Buffer.concat([u32(text.length), Buffer.from(text)])
const textOf = (i: number): string => `piece ${i}.`.padEnd(12 + 4 * (i % 60), '.')

/** Appends 600 pieces, in records of three parts and as whole records, and returns their places. */
function fill(log: GatheringLog): number[] {
  const places: number[] = []
  for (let i = 0; i < 600; i += 4) {
    const parts = [0, 1, 2].map((k) => piece(textOf(i + k)))
    const block = Buffer.concat([u32(0), ...parts])
    let place = log.append(block, 0, block.length) + 1
    for (const { length } of parts) {
      places.push(place)
      place += length / 4
    }
    places.push(log.append(Buffer.from(textOf(i + 3)), 0, textOf(i + 3).length))
    if (i % 8 === 0) log.commit()
  }
  log.commit()
  return places
}

const listsOf = (places: number[], indexes: number[][]): PieceList[] =>
  indexes.map((each, list) => ({
    prefix: Buffer.from(`list${list}`),
    places: Float64Array.from(each, (i) => places[i]!),
  }))

function expectRecords(log: GatheringLog, records: GatheredRecord[], indexes: number[][]): void {
  for (const { list, first, count, place } of records) {
    const { bytes, start, end } = log.read(place)
    const pieces = indexes[list]!.slice(first, first + count).map((i) => piece(textOf(i)))
    const expected = [Buffer.from(`list${list}`), ...(count === 0 ? [] : [u32(first), u32(count), ...pieces])]
    expect(Buffer.from(bytes.subarray(start, end))).toEqual(Buffer.concat(expected))
  }
}

/** The indexes of the pieces that the records have, by list. */
const gathered = (records: GatheredRecord[], indexes: number[][]): number[][] =>
  indexes.map((each, list) =>
    records.flatMap(({ first, count, ...record }) => (record.list === list ? each.slice(first, first + count) : [])),
  )

const all = Array.from({ length: 600 }, (_, i) => i)

describe.each(recordLogCases)('$name', ({ mapped, open }) => {
  async function setUp() {
    const storage = new PowerCutStorage({ mapped })
    const damages: CorruptionError[] = []
    const source = (await open(storage, { onDamage: (error) => damages.push(error) })) as GatheringLog
    const openTarget = async (disk = storage) => (await open(disk, {}, undefined, '/target')) as GatheringLog
    return { storage, source, places: fill(source), target: await openTarget(), openTarget, damages }
  }

  test('lists of pieces become records in their order, which survive a power cut', async () => {
    const { storage, source, places, target, openTarget } = await setUp()
    const indexes = [all.filter((i) => i % 3 === 0), [], all.filter((i) => i % 3 > 0), [599, 0, 300, 1]]
    const records = await target.gather(source, listsOf(places, indexes), 500)
    const more = await target.gather(source, listsOf(places, indexes.slice(0, 1)), 1)
    expect(gathered(records, indexes)).toEqual(indexes)
    expect(records.filter(({ list }) => list === 1)).toMatchObject([{ count: 0 }])
    expect(records.length).toBeLessThan(200)
    expect(more.map(({ count }) => count)).toEqual(indexes[0]!.map(() => 1))
    const written = [...records, ...more].map(({ place }) => place)
    expect(written).toEqual(written.toSorted((a, b) => a - b))
    expectRecords(target, [...records, ...more], indexes)

    const reopened = await openTarget(storage.crashClone(0, 1))
    expect(Array.from(reopened.records(), ({ place }) => place)).toEqual(written)
    expectRecords(reopened, records, indexes)

    target.dropBefore(more[0]!.place)
    expect(Array.from(target.records(), ({ place }) => place)).toEqual(more.map(({ place }) => place))
    await Promise.all([source.close(), target.close()])
    expect(storage.openFiles).toBe(0)
  })

  test('after a crash or a power cut at any step, the log has the earlier records and some of the new ones', async () => {
    const { storage, source, places, target, openTarget } = await setUp()
    const indexes = [all.slice(0, 400)]
    const earlier = await target.gather(source, listsOf(places, [all.slice(0, 9)]), 1000)
    const disks: PowerCutStorage[] = []
    storage.onChange = () => disks.push(storage.processCrashClone(), storage.crashClone(0.5, disks.length))
    const records = [...earlier, ...(await target.gather(source, listsOf(places, indexes), 6000))]
    storage.onChange = () => {}
    const counts = new Set<number>()
    for (const disk of disks) {
      await using reopened = await openTarget(disk)
      const found = Array.from(reopened.records(), ({ place }) => place)
      expect(found).toEqual(records.slice(0, Math.max(earlier.length, found.length)).map(({ place }) => place))
      expectRecords(reopened, records.slice(0, found.length), indexes)
      counts.add(found.length)
    }
    expect(counts.size).toBeGreaterThan(3)
  })

  test('the source keeps its files until the copy has ended', async () => {
    const { source, places, target } = await setUp()
    const copying = target.gather(source, listsOf(places, [all]), 100_000)
    source.dropBefore(source.end)
    const records = await copying
    expect(gathered(records, [all])).toEqual([all])
    expectRecords(target, records, [all])
  })

  test('only the pieces of a corrupt commit are left out, and the source learns of it', async () => {
    const { storage, source, places, target, damages } = await setUp()
    const name = storage.list('/records').filter((each) => each.endsWith('.log'))[1]!
    storage.contentOf(`/records/${name}`)[6000]! ^= 1
    const records = await target.gather(source, listsOf(places, [all]), 500)
    const missing = all.filter((i) => !gathered(records, [all])[0]!.includes(i))
    expect(missing).toEqual(all.slice(missing[0], missing[0]! + 8))
    expect(damages.map(({ file }) => file)).toEqual([`/records/${name}`])
    expectRecords(target, records, [all])
  })
})
