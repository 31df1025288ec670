import { expect, test } from 'vitest'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { copyPauseType, decodeCopyPauseReport, encodeCopyPauseReport } from './copy-pause-format.js'

const report = { isPaused: true, freeBytes: 3, headroomBytes: 2 ** 40 }
const golden = Buffer.from('01 0300000000000000 0000000000010000'.replaceAll(' ', ''), 'hex')

test('the encoding of a pause report is unchanged', () => {
  expect([copyPauseType.report, Buffer.from(encodeCopyPauseReport(report))]).toEqual([82, golden])
  expect([golden, golden.with(0, 0)].map(decodeCopyPauseReport)).toEqual([report, { ...report, isPaused: false }])
})

test('a pause report that is cut, too long or of an unknown state is refused', () => {
  for (const bytes of [golden.subarray(0, -1), Buffer.concat([golden, golden]), golden.with(0, 2)])
    expect(() => decodeCopyPauseReport(bytes)).toThrow(MalformedFrameError)
})

test('a pause report clamps the free space that a file system claims', () => {
  const huge = encodeCopyPauseReport({ ...report, freeBytes: 2 ** 63 })
  expect(decodeCopyPauseReport(huge).freeBytes).toBe(Number.MAX_SAFE_INTEGER)
})
