import type { Entry } from '@caskade/engine'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { pushRecordLine } from './record-json.js'
import { RecordLines } from './record-lines.js'

test('a page has the same bytes as its single lines', () => {
  const text = fc.oneof(fc.string(), fc.string({ unit: fc.constantFrom(...'a"\\\n\r\x7f\x1fé'), maxLength: 3 }))
  const bytes = fc.oneof(
    fc.uint8Array(),
    ...[1, 200].map((times) => text.map((each) => Buffer.from(each.repeat(times)))),
  )
  const entry = fc.record({ key: bytes, value: bytes, tag: fc.nat(3), expiresAt: fc.constantFrom(0, 2 ** 52) })
  const page = new RecordLines()
  const pieces: Buffer[] = []
  for (const each of fc.sample(entry, { numRuns: 5000, seed: 1 })) {
    page.add(each as Entry, true)
    pushRecordLine(pieces, each as Entry, true)
  }
  expect(page.finish().equals(Buffer.concat(pieces))).toBe(true)
})
