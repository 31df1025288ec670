import { basename, resolve } from 'node:path'
import { HintReader, hintEntryBytes, hintHeaderBytes } from '../bitcask/hint-format.js'
import { storageOfFile } from '../encryption/key-check.js'
import { CaskadeError } from '../errors/errors.js'
import { type EncryptionOptions, keyRingOf } from '../interface/key-ring.js'
import { openNodeStorage } from '../io/node-storage.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { readSlot } from '../log/clock-format.js'
import { salvageTable } from '../lsm/repair/table-salvage.js'
import { BlockCache } from '../lsm/table/block-cache.js'
import { TableReader } from '../lsm/table/table-reader.js'
import { clockName, parseFileName } from '../manifest/file-names.js'
import { currentName, decodeCurrent, decodeManifest } from '../manifest/manifest-format.js'
import { offsetOf } from '../tools/clock-steps.js'
import { inspectKeydir } from './inspect-keydir.js'
import { inspectSegment } from './inspect-segment.js'
import { escaped, hex, line, recordText } from './inspect-text.js'

/**
 * Yields a text dump of one store file, line by line: offsets, fields and records. Data that fails its checksum is
 * marked `DAMAGED`, and the dump continues where possible. The file name determines the format. The file is not
 * modified. For an encrypted file, offsets refer to the plaintext.
 */
export function* inspectFile(
  path: string,
  options: { mmap?: 'auto' | 'off'; encryption?: EncryptionOptions | undefined } = {},
): Generator<string> {
  const absolutePath = resolve(path)
  const storage = storageOfFile(openNodeStorage(options), absolutePath, keyRingOf(options.encryption))
  // Strip the number that a repair may have appended, as in `lost/000012.sst.1`.
  const name = basename(absolutePath).replace(/\.\d+$/, '')
  const file = parseFileName(name)
  try {
    if (file?.kind === 'segment' || file?.kind === 'data')
      yield* inspectSegment(storage, absolutePath, file.number, file.kind === 'data')
    else if (file?.kind === 'table') yield* inspectTable(storage, absolutePath, file.number)
    else if (file?.kind === 'hint') yield* inspectHint(readWhole(storage, absolutePath), absolutePath, file.number)
    else if (file?.kind === 'keydir') yield* inspectKeydir(storage, absolutePath, file.number)
    else if (file?.kind === 'manifest') yield* inspectManifest(storage, absolutePath)
    else if (name === currentName)
      yield line(0, `names ${decodeCurrent(readWhole(storage, absolutePath), absolutePath)}, checksum ok`)
    else if (name === clockName) yield* inspectClock(readWhole(storage, absolutePath))
    else
      throw new TypeError(
        `${path} is not a store file: its name must be NNNNNN.log, .sst, .data, .hint or .keydir, ` +
          'MANIFEST-NNNNNN, CURRENT or CLOCK',
      )
  } catch (error) {
    if (!(error instanceof CaskadeError && error.code === 'CASKADE_CORRUPTION')) throw error
    yield line('offset' in error ? Number(error.offset) : 0, `DAMAGED: ${error.message}`)
  }
}

function* inspectClock(bytes: Uint8Array): Generator<string> {
  for (const slot of [0, 1]) {
    const { timeMs = 0, steps = [] } = readSlot(bytes, slot) ?? {}
    const offset = steps.length === 0 ? '' : `, ${offsetOf(steps)} ms ahead of the clock`
    const text = timeMs === 0 ? 'no time' : `time ${timeMs}, ${new Date(timeMs).toJSON()}${offset}, checksum ok`
    yield line((slot * bytes.length) >> 1, text)
  }
}

function* inspectManifest(storage: Storage, path: string): Generator<string> {
  const bytes = readWhole(storage, path)
  yield line(0, `manifest, ${bytes.length} bytes`)
  const { version, edits, end } = decodeManifest(bytes, path)
  if (version > 1) yield line(8, `format version ${version}`)
  for (const edit of edits) yield line(0, `edit ${JSON.stringify(edit)}`).replace(/^ +0/, ' '.repeat(10))
  if (end < bytes.length)
    yield line(
      end,
      `DAMAGED: the last ${bytes.length - end} bytes are not a complete edit: ` +
        'a crash truncated it, or it is corrupt',
    )
}

/** Dumps a Bitcask hint file. One checksum covers the entire file, so any corruption throws `CorruptionError`. */
function* inspectHint(bytes: Uint8Array, path: string, number: number): Generator<string> {
  yield line(0, `hint ${number}, ${bytes.length} bytes`)
  const hint = new HintReader(bytes, undefined, path)
  const { dataFile, summary, count } = hint
  if (dataFile.number !== number)
    yield line(16, `DAMAGED: it is the hint of data file ${dataFile.number}, which does not match its file name`)
  yield line(
    12,
    `of data file ${dataFile.number}, salt ${hex(dataFile.salt)}, records up to ${dataFile.end}, checksum ok`,
  )
  const { tombstones, smallestSequence, largestSequence } = summary
  yield line(
    28,
    `${count} records, ${tombstones} of them deletions, sequences ${smallestSequence} to ${largestSequence}`,
  )
  for (let i = 0; i < count; i++) {
    const identity = `${hint.identityHigh(i).toString(16).padStart(4, '0')}${hex(hint.identityLow(i))}`
    const what = `${hint.isTombstone(i) ? 'delete' : 'put'} at ${hint.offset(i)}, ${hint.size(i)} bytes`
    yield line(
      hintHeaderBytes + i * hintEntryBytes,
      `slot ${hint.slot(i)} hash ${hex(hint.hash(i))} identity ${identity}: ${what}, sequence ${hint.sequence(i)}`,
    )
  }
}

/**
 * Dumps a table's properties and every readable record. Without memory mapping, the entire table is read into memory.
 */
function* inspectTable(storage: Storage, path: string, number: number): Generator<string> {
  using file = storage.open(path)
  yield line(0, `table ${number}, ${file.size} bytes`)
  try {
    const reader = TableReader.open(file, number, new BlockCache(1 << 20))
    const { entries, tombstones, smallestKey, largestKey, smallestSequence, largestSequence, digest } = reader.summary
    yield line(0, `header, footer, properties, filter and index: checksums ok, digest ${hex(digest)}`)
    yield line(
      0,
      `${entries} records, ${tombstones} of them deletions, sequences ${smallestSequence} to ${largestSequence}`,
    )
    yield line(0, `keys ${escaped(smallestKey)} to ${escaped(largestKey)}`)
    reader.verify()
    yield line(0, 'every block: checksum ok')
  } catch (error) {
    yield line(0, `DAMAGED: ${(error as Error).message}`)
  }
  const { rangeTombstones, records } = salvageTable(file, number, 0)
  for (const { lower, upper, sequences } of rangeTombstones.fragments) {
    const end = upper === undefined ? 'the end' : escaped(upper)
    yield line(0, `delete range from ${escaped(lower)} to ${end} sequences ${sequences.join(', ')}`)
  }
  for (const record of records) yield line(0, recordText(record)).replace(/^ +0/, ' '.repeat(10))
}
