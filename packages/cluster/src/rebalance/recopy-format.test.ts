import { expect, test } from 'vitest'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { decodeRecopyReport, encodeRecopyReport } from './recopy-format.js'

const disk = { device: 1, totalBytes: 2 ** 40, usedBytes: 3, dataBytes: 2 }
const report = { disk, findings: [{ member: 5, kind: 'back', value: 256 }] } as const
const hexText = '0100000000000000 0000000000010000 0300000000000000 0200000000000000 0100 05000000 01 0001000000000000'
const golden = Buffer.from(hexText.replaceAll(' ', ''), 'hex')

test('the encoding is unchanged', () => {
  expect(Buffer.from(encodeRecopyReport(report))).toEqual(golden)
  expect(decodeRecopyReport(golden)).toEqual(report)
})

test('a report that is cut, too long or of an unknown kind is refused', () => {
  for (const bytes of [golden.subarray(0, -1), Buffer.concat([golden, golden]), golden.with(38, 4)])
    expect(() => decodeRecopyReport(bytes)).toThrow(MalformedFrameError)
})

test('a file system may claim any size', () => {
  const huge = encodeRecopyReport({ disk: { ...disk, totalBytes: 2 ** 63 }, findings: [] })
  expect(decodeRecopyReport(huge).disk.totalBytes).toBe(Number.MAX_SAFE_INTEGER)
})
