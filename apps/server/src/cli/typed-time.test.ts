import { expect, test } from 'vitest'
import { instantOf, looseInstantOf, timeAdvice } from './typed-time.js'

test.each([
  ['2021-01-31T14:02Z', '2021-01-31T14:02:00.000Z'],
  ['2021-01-31t14:02:07z', '2021-01-31T14:02:07.000Z'],
  ['2021-01-31T14:02:07.250923+00:00', '2021-01-31T14:02:07.250Z'],
  ['2021-01-31 15:02:07.250123+01', '2021-01-31T14:02:07.250Z'],
  ['2021-01-31T14:02:07.250123456789Z', '2021-01-31T14:02:07.250Z'],
  ['2021-01-31T15:02:07,250123456+01:00', '2021-01-31T14:02:07.250Z'],
  ['2021-01-31T15:02:07+0100', '2021-01-31T14:02:07.000Z'],
  ['2021-01-31 09:02:07 -0500', '2021-01-31T14:02:07.000Z'],
  ['2021-01-31 08:02:07.25 -0600 CST', '2021-01-31T14:02:07.250Z'],
  ['2021-01-31 15:02 GMT+0100', '2021-01-31T14:02:00.000Z'],
  [' 2021-01-31 9:02 UTC ', '2021-01-31T09:02:00.000Z'],
  ['2021-01-31 14:02 Z', '2021-01-31T14:02:00.000Z'],
  ['2021-01-31T24:00:00+01:00', '2021-01-31T23:00:00.000Z'],
])('%s is %s', (text, iso) => {
  expect(instantOf(text)).toBe(Date.parse(iso))
  expect(looseInstantOf(text)).toEqual({ ms: Date.parse(iso), hasZone: true })
})

test.each([
  ['2021-01-31', Date.UTC(2021, 0, 31), false],
  ['2021-01-31 UTC', Date.UTC(2021, 0, 31), true],
  ['2021-07-31 9:02', Date.UTC(2021, 6, 31, 9, 2), false],
  ['2021-01-31T14:02:07.25', Date.UTC(2021, 0, 31, 14, 2, 7, 250), false],
])('%s is a time only where a zone or an hour is optional', (text, ms, hasZone) => {
  expect([instantOf(text), looseInstantOf(text)]).toEqual([undefined, { ms, hasZone }])
})

test.each([
  ['yesterday', ''],
  ['2021-02-30', ''],
  ['2021-02-30T00:00Z', ''],
  ['2021-02-30 00:00 UTC', ''],
  ['2021-01-31T24:01Z', ''],
  ['2021-01-31T14:02[Asia/Tokyo]', ''],
  ['2021-01-31 14:02 CST', '. Zone names such as CST are ambiguous: write the offset, as in -06:00'],
  ['2021-01-31 2:02 PM', '. Write the hour from 00 to 23, without PM'],
])('%s is refused', (text, advice) => {
  expect([instantOf(text), looseInstantOf(text), timeAdvice(text)]).toEqual([undefined, undefined, advice])
})
