import { openInlineRecordLog } from '../testing/inline-record-log.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'

const record = Buffer.alloc(150, 'a journal entry ')
const turnRecords = 20
const segmentBytes = 64 << 20

/**
 * Opens a log on in-memory storage. The benchmarks thus measure encoding, checksums and copying, as with a resident
 * mapping.
 */
const open = () => openInlineRecordLog(new PowerCutStorage({ mapped: true }), { segmentBytes })

export const cases = {
  'record log append, 150 bytes, 20 records a commit': async () => {
    const log = await open()
    let appended = 0
    return () => {
      const position = log.append(record, 0, record.length)
      if (++appended % turnRecords !== 0) return
      log.commit()
      if (appended % 1_000_000 === 0) log.dropBefore(position)
    }
  },
  'record log read': async () => {
    const log = await open()
    const positions = Float64Array.from({ length: 50_000 }, () => log.append(record, 0, record.length))
    log.commit()
    let i = 0
    return () => {
      i = (i + 7919) % positions.length
      return log.read(positions[i]!).end
    }
  },
}
