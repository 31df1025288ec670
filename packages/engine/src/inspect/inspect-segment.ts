import { viewOf } from '../bytes/bytes.js'
import type { Storage } from '../io/storage.js'
import { RecordView } from '../log/record.js'
import { align8, frameHeaderBytes, framesStart, readSegmentHeader, readWatermark } from '../log/segment-format.js'
import { walkFrames } from '../log/segment-frames.js'
import { readRecord, recordEnd } from '../log/segment-record.js'
import { salvageFrames } from '../log/segment-salvage.js'
import { hex, line, recordText } from './inspect-text.js'

/**
 * Dumps every readable frame (checksummed batch) of a log segment, and the gaps between frames. `merged` marks a
 * Bitcask merge output, which is corrupt without its end marker (seal). Without memory mapping, the entire segment is
 * read into memory.
 */
export function* inspectSegment(storage: Storage, path: string, number: number, merged = false): Generator<string> {
  const file = storage.openSegment(path)
  try {
    const segment = { bytes: file.bytes, view: viewOf(file.bytes) }
    yield line(0, `${merged ? 'merged data file' : 'log segment'} ${number}, ${file.capacity} bytes`)
    const header = readSegmentHeader(segment.view, file.bytes, path, number)
    if (header === undefined) {
      yield line(0, 'the header is blank: it never reached the disk')
      return
    }
    yield line(12, `salt ${hex(header.salt)}, header checksum ok`)
    const { generation, syncedEnd } = readWatermark(segment.view, file.bytes, header.salt)
    yield line(64, `watermark ${generation}: synced up to ${syncedEnd}`)
    const record = new RecordView()
    let at = framesStart
    for (const { start, end } of salvageFrames(segment, header.salt)) {
      if (start !== at) yield line(at, `DAMAGED: ${start - at} bytes without a valid frame`)
      const count = segment.view.getUint32(start + 8, true)
      yield line(start, `frame of ${end - start} bytes, ${count} ${count === 1 ? 'record' : 'records'}, checksum ok`)
      for (let each = start + frameHeaderBytes; each < end; each = recordEnd(segment.view, each)) {
        readRecord(segment, each, record)
        yield line(each, `  ${recordText(record)}`)
      }
      at = align8(end)
    }
    const walk = walkFrames(segment, header.salt, path, file.capacity, () => {})
    const unsealed = merged ? 'DAMAGED: not sealed, although every merged file must be' : 'end: not sealed'
    yield line(at, walk.sealed ? 'seal: no record is missing' : unsealed)
  } finally {
    file.close()
  }
}
