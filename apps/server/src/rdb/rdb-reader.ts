import { Crc64 } from './crc64.js'
import { appendOnlyAdvice, isRdb, opcode, RdbError, UnknownTypeError, valkeyVersionMin } from './rdb-format.js'
import { RdbInput, type RdbSource } from './rdb-input.js'
import { skipKeyMetadata, skipModuleData } from './unsupported-values.js'
import { ValueReader } from './value-reader.js'

/**
 * One key of an RDB file. The caller must iterate `value.commands()` to its end before reading the next key, because
 * the value is read lazily.
 */
export interface RdbKey {
  readonly database: number
  /** Expiry time in milliseconds since the epoch, or `undefined` if the key does not expire. */
  readonly expiresAt: number | undefined
  readonly value: ValueReader
}

/**
 * An item of an RDB file other than a key: data that cannot be imported, or the database to which the master's
 * subsequent replication stream applies.
 */
export type RdbExtra = { readonly problem: string } | { readonly streamDatabase: number }

/** Maximum key length to read. Longer keys could not be stored anyway. */
const keyBytesMax = 1 << 20
/** Highest code that is treated as a value type. Types are numbered upwards from 0, and opcodes downwards from 255. */
const typeMax = 127

function readVersion(input: RdbInput): number {
  const magic = input.bytes(9).toString('latin1')
  if (!isRdb(magic)) throw new RdbError('it does not begin with the header of an RDB file')
  return Number(magic.replace(/^\D+/, ''))
}

function verifyChecksum(input: RdbInput): boolean {
  const [expected, stored] = [input.checksum, input.bytes(8)]
  // With `rdbchecksum no`, Redis stores a checksum of 0.
  return stored.equals(expected) || stored.every((byte) => byte === 0)
}

/** Whether the file has a valid end marker and checksum. The values are not parsed, so unknown types do not matter. */
export function isIntact(file: RdbSource): boolean {
  const input = new RdbInput(file)
  const checksumBytes = readVersion(input) >= 5 ? 8 : 0
  const bodyBytes = input.size - input.offset - 1 - checksumBytes
  input.skip(bodyBytes)
  return bodyBytes >= 0 && input.byte() === opcode.end && (checksumBytes === 0 || verifyChecksum(input))
}

/**
 * Creates the reader for a value whose first byte, `code`, has already been read. `key` is given only for a DUMP
 * payload, since in a file the key follows the type.
 */
function openValue(input: RdbInput, code: number, version: number, valueBytesMax: number, key?: Buffer): ValueReader {
  const isValkey = version >= valkeyVersionMin
  const hasMetadata = code === opcode.keyMetadata && !isValkey
  if (hasMetadata) skipKeyMetadata(input)
  const type = hasMetadata ? input.byte() : code
  if (type > typeMax) throw new UnknownTypeError(`the RDB opcode ${type} is unknown`)
  input.skippedBytes = 0
  const value = new ValueReader(input, type, key ?? input.string(keyBytesMax), valueBytesMax, isValkey)
  if (input.skippedBytes > 0) value.problem = `its name has ${input.skippedBytes} bytes`
  if (hasMetadata) value.warnings.push('the metadata that a Redis module has attached to the key is not imported')
  return value
}

/**
 * Yields the keys and other items of an RDB file in order, for `caskade import`. The checksum is verified only after
 * the last key. Throws `RdbError` if the file is corrupt, or `UnknownTypeError` for an unknown type or opcode.
 */
export function* readRdb(input: RdbInput, valueBytesMax: number): Generator<RdbKey | RdbExtra, undefined> {
  const version = readVersion(input)
  let database = 0
  let expiresAt: number | undefined
  for (let code = input.byte(); code !== opcode.end; code = input.byte()) {
    if (code === opcode.database) database = input.length()
    else if (code === opcode.expiryMs) expiresAt = input.time()
    else if (code === opcode.expirySeconds) expiresAt = 1000 * input.bytes(4).readInt32LE()
    else if (code === opcode.frequency) input.byte()
    else if (code === opcode.idle) input.number()
    else if (code === opcode.resizeDb || code === opcode.slotInfo)
      for (let i = code === opcode.resizeDb ? 2 : 3; i > 0; i--) input.number()
    else if (code === opcode.aux) {
      const [name, text] = [`${input.string(100)}`, `${input.string(100)}`]
      if (name === 'repl-stream-db') yield { streamDatabase: Math.max(0, Number(text)) }
      if (name === 'aof-base' && text === '1')
        yield {
          problem: `the writes after this file, which is only the base of an append-only file (AOF): ${appendOnlyAdvice}`,
        }
    } else if (code === opcode.functions) {
      const name = /name=(\w+)/.exec(input.string(keyBytesMax).toString('latin1', 0, 200))?.[1] ?? ''
      yield { problem: `the library ${name} of functions: Caskade has only scripts` }
    } else if (code === opcode.moduleAux) yield { problem: `the data of a module (${skipModuleData(input)})` }
    else {
      yield { database, expiresAt, value: openValue(input, code, version, valueBytesMax) }
      expiresAt = undefined
    }
  }
  if (version >= 5 && !verifyChecksum(input)) throw new RdbError('its checksum is wrong, so its content is damaged')
  if (input.offset < input.size)
    throw new RdbError(
      input.byte() === 0x2a
        ? `Redis commands follow the snapshot, so this is an append-only file (AOF): ${appendOnlyAdvice}`
        : 'unexpected bytes follow its end',
    )
}

/**
 * Returns a reader for the value in a DUMP payload, or `undefined` if the payload is too short or its checksum is
 * wrong.
 */
export function parseDumpPayload(payload: Buffer, key: Buffer, valueBytesMax: number): ValueReader | undefined {
  if (payload.length < 11) return undefined
  const version = payload.readUInt16LE(payload.length - 10)
  if (!new Crc64().update(payload.subarray(0, -8)).bytes.equals(payload.subarray(-8))) return undefined
  return openValue(new RdbInput(payload.subarray(1, -10)), payload[0]!, version, valueBytesMax, key)
}
