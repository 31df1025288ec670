import { expect, test } from 'vitest'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { decodeCrashes, decodeHealth, encodeCrashes, encodeHealth, type HealthMessage } from './health-format.js'

const message: HealthMessage = {
  reasons: ['disk-stalled', 'crash-loop'],
  isWarming: false,
  starvedShare: 0.5,
  crashes: 3,
  jumps: 2,
  syncMs: 5000,
  token: 7,
  machineMs: 2 ** 40,
  confirmedMs: 0,
}
const version1 = Buffer.from('01093203020000008813000000000000070000000000000000000000000100000000000000000000', 'hex')

test('version 1 keeps its bytes', () => {
  expect(Buffer.from(encodeHealth(message))).toEqual(version1)
  expect(decodeHealth(version1)).toEqual(message)
  expect([...encodeCrashes(300)]).toEqual([1, 255])
  expect([Uint8Array.of(1, 3), Uint8Array.of(2, 3), undefined].map(decodeCrashes)).toEqual([3, 0, 0])
})

test('version 2 appends the time, with a limited number of steps', () => {
  const time = { timeMs: 5, isExact: true, steps: [{ atMs: 3, offsetMs: 4 }] }
  const bytes = Buffer.from(
    `02${version1.toString('hex', 1)}0500000000000000010103000000000000000400000000000000`,
    'hex',
  )
  expect(Buffer.from(encodeHealth({ ...message, time }))).toEqual(bytes)
  expect(decodeHealth(bytes)).toEqual({ ...message, time })
  const long = encodeHealth({ ...message, time: { ...time, steps: Array(29).fill(time.steps[0]) } })
  expect(() => decodeHealth(long)).toThrow('too many clock steps')
})

test('a warming node sets the highest bit of the reasons', () => {
  const [warming, bytes] = [{ ...message, isWarming: true }, version1.with(1, 0x89)]
  expect([...encodeHealth(warming)]).toEqual([...bytes])
  expect(decodeHealth(bytes)).toEqual(warming)
})

test('other lengths and versions are refused', () => {
  for (const bytes of [
    version1.subarray(0, 39),
    Uint8Array.of(...version1, 0),
    version1.with(0, 2),
    version1.with(0, 3),
  ])
    expect(() => decodeHealth(bytes)).toThrow(MalformedFrameError)
})
