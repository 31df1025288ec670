import { expect, test } from 'vitest'
import { recordOf, recordText, siblingText } from '../../testing/test-records.js'
import {
  hasSameWinner,
  hasVisibleSibling,
  latestSiblingAt,
  recordTimestampMs,
  recordVersion,
  visibleSiblings,
  withoutLargeValue,
  withShortValues,
} from './read-record.js'
import { readSibling } from './record-format.js'

const threeOf = (siblings: string) => recordOf(`A1 B1 C1 | ${siblings}`)

test.each([
  ['A1=x@1', 'A1=x@1'],
  ['A1-@1', ''],
  ['A1=x@1~10', ''],
  ['A1=x@1~11', 'A1=x@1~11'],
  ['A1-@1 B1=y@2~10', ''],
  ['A1-@3 B1=y@2', 'B1=y@2'],
  ['A1=x@1 B1-@2', 'A1=x@1'],
  ['A1=x@1 B1=y@2', 'B1=y@2 A1=x@1'],
  ['A1=x@2 B1=y@3 C1=z@1', 'B1=y@3 A1=x@2 C1=z@1'],
  ['A1=x@1 B1=y@1', 'B1=y@1 A1=x@1'],
  ['A1=x@1#7.8 B1=x@2#7.8', 'B1=x@2#7.8'],
  ['A1=x@1#0.8 B1=y@2 C1=x@3#0.8', 'C1=x@3#0.8 B1=y@2'],
  ['A1=x@1#7.8 B1=y@2#7.9 C1=z@3#6.8', 'C1=z@3#6.8 B1=y@2#7.9 A1=x@1#7.8'],
])('at the time 10, a read of %s shows "%s"', (siblings, visible) => {
  const record = threeOf(siblings)
  expect(visibleSiblings(record, 10).map(siblingText).join(' ')).toBe(visible)
  expect(hasVisibleSibling(record, 10)).toBe(visible !== '')
  expect(recordVersion(record, 10) > 0).toBe(visible !== '')
})

test.each([
  ['A1=x@5', 'A1=x@5'],
  ['A1=x@5 B1-@6', 'B1-@6'],
  ['A1=x@6 B1=y@5.9', 'A1=x@6'],
  ['A1=x@5.2 B1=y@5.1', 'A1=x@5.2'],
  ['A1=x@5.1 B1=y@5.1', 'B1=y@5.1'],
  ['A1=x@1 B1=y@7 C1=z@3', 'B1=y@7'],
  ['A1=x@3 B1=y@1 C1=z@7', 'C1=z@7'],
])('the latest of %s is %s', (siblings, latest) => {
  const record = threeOf(siblings)
  const found = readSibling(record, latestSiblingAt(record))
  expect([siblingText(found), recordTimestampMs(record)]).toEqual([latest, found.stampMs])
  const others = [
    record,
    recordOf(`A1 B1 C1 D1 | ${latest}`),
    recordOf('D1 | D1=x@5'),
    threeOf(latest.replace('@', '@1')),
  ]
  expect(others.map((other) => hasSameWinner(record, other))).toEqual([true, true, false, false])
})

test('the version has 48 bits, and depends on the dots and stamps of all visible siblings, and on nothing else', () => {
  const versionOf = (siblings: string) => recordVersion(recordOf(`A2 A(2)1 B2 C1 | ${siblings}`), 10)
  const variants = ['A1=x@1', 'A2=x@1', 'A(2)1=x@1', 'B1=x@1', 'A1=x@2', 'A1=x@1.1', 'A1=x@1 B1=y@2', 'A1=x@1 B2=y@2']
  const versions = variants.map(versionOf)
  expect(new Set(versions.map((version) => version % 2 ** 32)).size).toBe(variants.length)
  expect(new Set(versions.map((version) => Math.floor(version / 2 ** 32))).size).toBe(variants.length)
  expect(versions.filter((version) => !Number.isInteger(version) || version <= 0 || version >= 2 ** 48)).toEqual([])
  expect(versionOf('A1=other@1~11 B1-@5 C1=expired@6~10')).toBe(versions[0])
})

test('values are shortened only in records of 512 bytes or more, and a write keeps the values of siblings', () => {
  const [small, large] = [467, 468].map((bytes) => recordOf(`A1 | A1=${'x'.repeat(bytes)}@1`))
  expect([small!.length, large!.length]).toEqual([511, 512])
  expect([withShortValues(small!), withoutLargeValue(small!)]).toEqual([small, small])
  expect([withShortValues(large!), withoutLargeValue(large!)].map(recordText)).toEqual(['A1 | A1=x@1', 'A1 | A1=@1'])
  const two = threeOf(`A1=${'x'.repeat(500)}@1~9 B1=yy@2 C1-@3`)
  expect(recordText(withShortValues(two))).toBe('A1 B1 C1 | A1=x@1~9 B1=y@2 C1-@3')
  expect(withoutLargeValue(threeOf(`A1=${'x'.repeat(500)}@1 B1=y@2`))).toHaveLength(597)
})
