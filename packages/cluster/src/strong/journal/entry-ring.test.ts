import { expect, test } from 'vitest'
import { SealedEntry } from './entry.js'
import { EntryRing, serialMax } from './entry-ring.js'

test.each([0, serialMax - 40])(
  'entries and waits stay while the ring grows and shrinks, from serial %i on',
  (first) => {
    const ring = new EntryRing(first)
    const entry = new SealedEntry()
    entry.number = 2 ** 40
    let kept: { serial: number; number: number; id: number; bytes: Uint8Array }[] = []
    for (const [added, left] of [
      [10, 3],
      [100, 50],
      [9000, 0],
      [20, 20],
    ] as const) {
      for (let id = 0; id < added; id++) {
        entry.number++
        entry.bytes = Uint8Array.of(id)
        const serial = ring.add(entry)
        ring.setWaiter(serial, id, 0, 0)
        kept.push({ serial, number: entry.number, id, bytes: entry.bytes })
      }
      const wrong = kept.filter(
        ({ serial, number, id, bytes }) =>
          ring.number(serial) !== number || ring.id(serial) !== id || ring.bytes(serial) !== bytes,
      )
      expect([wrong, ring.countFrom(kept[0]!.serial)]).toEqual([[], kept.length])
      ring.keepNewest(left)
      kept = kept.slice(kept.length - left)
    }
  },
)

test('a ring returns all fields of its entries after it has grown, and a reused row is uncommitted', () => {
  const ring = new EntryRing(serialMax - 2)
  const bytes = new Uint8Array()
  const fieldsOf = (i: number) => ({
    partition: i,
    number: 100 + i,
    term: 200 + i,
    time: 2 ** 50 + i,
    start: 30 + 40 * i,
    end: 33 + 40 * i,
  })
  const add = (i: number): number => ring.add(Object.assign(new SealedEntry(), fieldsOf(i), { bytes }))
  const serials = Array.from({ length: 17 }, (_, i) => {
    const serial = add(i)
    ring.setWaiter(serial, 300 + i, i + 0.5, 400 + i)
    if (i % 2 === 1) ring.markCommitted(serial)
    return serial
  })
  const read = (serial: number) => [
    ring.partition(serial),
    ring.number(serial),
    { ...ring.entry(serial) },
    ring.from(serial),
    ring.to(serial),
  ]
  const waiter = (serial: number) => [
    ring.id(serial),
    ring.deadlineMs(serial),
    ring.previous(serial),
    ring.isCommitted(serial),
  ]
  expect(serials.map(read)).toEqual(
    serials.map((_, i) => {
      const { partition, number, ...entry } = fieldsOf(i)
      return [partition, number, { ...entry, bytes }, 40 * i, 40 * i + 40]
    }),
  )
  expect([serials.slice(1, 5), serials.map(waiter)]).toEqual([
    [serialMax - 1, serialMax, 0, 1],
    serials.map((_, i) => [300 + i, i + 0.5, 400 + i, i % 2 === 1]),
  ])
  ring.keepNewest(2)
  expect([ring.size, serials.slice(13).map((serial) => ring.bytes(serial) !== undefined)]).toEqual([
    2,
    [false, false, true, true],
  ])
  expect(Array.from({ length: 30 }, (_, i) => ring.isCommitted(add(i)))).not.toContain(true)
})

test('an entry follows another only directly after it in the same buffer', () => {
  const ring = new EntryRing()
  const [one, other] = [new Uint8Array(), new Uint8Array()]
  const add = (bytes: Uint8Array, start: number): number =>
    ring.add(Object.assign(new SealedEntry(), { bytes, start, end: start + 3 }))
  const first = add(one, 30)
  expect([add(one, 70), add(one, 110), add(other, 70)].map((serial) => ring.follows(serial, first))).toEqual([
    true,
    false,
    false,
  ])
})
