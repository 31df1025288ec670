import { expect, test } from 'vitest'
import { viewOf } from '../bytes/bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { RandomJobs } from '../testing/random-jobs.js'
import { RecordView } from './record.js'
import { align8, frameEnd, frameHeaderBytes, framesStart, readSegmentHeader } from './segment-format.js'
import { walkFrames } from './segment-frames.js'
import { readRecord } from './segment-record.js'

test.each([1, 2, 3])('a walk through the kernel ends at the first frame that is not valid: seed %i', (seed) => {
  const disk = new PowerCutStorage({ mapped: true })
  const jobs = new RandomJobs(disk, seed)
  const job = jobs.flush(4000)
  const bytes = disk.contentOf(job.segment)
  const view = viewOf(bytes)
  const { salt } = readSegmentHeader(view, bytes, job.segment, job.segmentNumber)!
  const found = new RecordView()
  let rightHashes = 0

  function expectRightWalk(limit: number) {
    const expected = { end: framesStart, frames: 0, records: 0, sealed: false }
    for (let end = 0; expected.end < limit; expected.end = align8(end)) {
      end = frameEnd(view, bytes, salt, expected.end)
      if (end === 0) break
      expected.sealed = end === expected.end + frameHeaderBytes
      expected.frames += Number(!expected.sealed)
      expected.records += view.getUint32(expected.end + 8, true)
    }
    let records = 0
    const onHashed = (hashed: Uint32Array) => {
      for (let i = 0; i < hashed.length; i += 2, records++) {
        readRecord({ bytes, view }, hashed[i]!, found)
        if (hashed[i + 1] !== hashKey(bytes, found.keyStart, found.keyEnd)) throw new Error('a wrong hash')
        rightHashes++
      }
    }
    const walk = walkFrames({ bytes, view }, salt, job.segment, limit, () => records++, onHashed)
    expect({ ...walk, records }).toEqual(expected)
    return walk
  }

  expect(expectRightWalk(bytes.length)).toMatchObject({ sealed: true, end: job.end })
  expect(rightHashes).toBeGreaterThan(3000)
  for (let round = 0; round < 30; round++) {
    const [anywhere, bit] = [jobs.random.between(framesStart, job.end), 1 << jobs.random.below(8)]
    const inHeader = expectRightWalk(anywhere).end + jobs.random.below(32)
    for (const at of [anywhere, inHeader]) {
      bytes[at]! ^= bit
      expectRightWalk(bytes.length)
      bytes[at]! ^= bit
    }
  }
})
