import { expect, test } from 'vitest'
import { PowerCutStorage } from '../testing/index.js'
import { ReadWindow, SegmentReader } from './segment-reader.js'

test('a finalized segment that is not mapped keeps no memory of its size', () => {
  const storage = new PowerCutStorage({ mapped: false })
  storage.makeDirectory('/log')
  const segment = storage.createSegment('/log/000001.log', 1 << 20, 1 << 20)
  const reader = new SegmentReader({ number: 1, salt: 1 }, segment, new ReadWindow(), { end: 1 << 20 })
  reader.enableVerification(segment.capacity)
  reader.finalize(storage.open(segment.path))
  reader.closeRetired()
  expect(reader.bytes.length + reader.view.byteLength + reader.memoryBytes).toBeLessThanOrEqual(8192)
})
