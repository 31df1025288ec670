import { Crc64 } from './crc64.js'
import { appendOnlyAdvice, isRdb, opcode, RdbError, redisVersionMax, valkeyVersion } from './rdb-format.js'
import { RdbInput } from './rdb-input.js'
import { skipModuleData, ValueReader } from './value-reader.js'

/** A key. All commands of its value must be read before the next one. */
export interface RdbKey {
  readonly database: number
  /** `undefined`: never. */
  readonly expiresAt: number | undefined
  readonly value: ValueReader
}

/** What a file has besides keys: something that cannot be kept, or the database that a master's next writes are for. */
export type RdbExtra = { readonly problem: string } | { readonly streamDatabase: number }

/** Longer keys cannot be kept anyway. */
const keyBytesMax = 1 << 20

function readVersion(input: RdbInput): number {
  const magic = input.bytes(9).toString('latin1')
  if (!isRdb(magic)) throw new RdbError('it does not begin as an RDB file')
  const version = Number(magic.replace(/^\D+/, ''))
  const isKnown = magic.startsWith('VALKEY') ? version === valkeyVersion : version >= 1 && version <= redisVersionMax
  if (!isKnown) throw new RdbError(`its version ${magic} is newer than this release knows`)
  return version
}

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
    else if (code === opcode.sizes || code === opcode.slotInfo)
      for (let i = code === opcode.sizes ? 2 : 3; i > 0; i--) input.number()
    else if (code === opcode.field) {
      const [name, text] = [`${input.string(100)}`, `${input.string(100)}`]
      if (name === 'repl-stream-db') yield { streamDatabase: Math.max(0, Number(text)) }
      if (name === 'aof-base' && text === '1')
        yield {
          problem: `the writes after this file, which is only the base of an append-only file (AOF): ${appendOnlyAdvice}`,
        }
    } else if (code === opcode.functions) {
      const name = /name=(\w+)/.exec(input.string(keyBytesMax).toString('latin1', 0, 200))?.[1] ?? ''
      yield { problem: `the library ${name} of functions: Caskade has only scripts` }
    } else if (code === opcode.moduleData) {
      skipModuleData(input)
      yield { problem: 'the data of a module' }
    } else {
      input.skippedBytes = 0
      const value = new ValueReader(input, code, input.string(keyBytesMax), valueBytesMax, version === valkeyVersion)
      if (input.skippedBytes > 0) value.problem = `its name has ${input.skippedBytes} bytes`
      yield { database, expiresAt, value }
      expiresAt = undefined
    }
  }
  if (version >= 5) {
    const [expected, stored] = [input.checksum, input.bytes(8)]
    // With `rdbchecksum no`, it is 0.
    if (!stored.equals(expected) && stored.some((byte) => byte !== 0))
      throw new RdbError('its checksum is wrong, so a byte before is')
  }
  if (input.offset < input.size)
    throw new RdbError(
      input.byte() === 0x2a
        ? `commands follow, so it is an append-only file (AOF): ${appendOnlyAdvice}`
        : 'more bytes follow its end',
    )
}

/** The value in a reply to DUMP. `undefined`: its version or its checksum is wrong. */
export function dumpedValue(payload: Buffer, key: Buffer, valueBytesMax: number): ValueReader | undefined {
  if (payload.length < 11) return undefined
  const version = payload.readUInt16LE(payload.length - 10)
  if (version > redisVersionMax && version !== valkeyVersion) return undefined
  if (!new Crc64().update(payload.subarray(0, -8)).bytes.equals(payload.subarray(-8))) return undefined
  return new ValueReader(
    new RdbInput(payload.subarray(1, -10)),
    payload[0]!,
    key,
    valueBytesMax,
    version === valkeyVersion,
  )
}
