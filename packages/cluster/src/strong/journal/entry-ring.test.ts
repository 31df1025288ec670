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
