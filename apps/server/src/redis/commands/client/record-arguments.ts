import { valueTag } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { isJson } from '../../../keyspace/json-scanner.js'
import type { OperationReader } from '../../../keyspace/operations.js'
import { readInteger } from '../../integer-text.js'

/** Offsets of the arguments within one operation of CASKADE.WRITE. */
export const field = { key: 0, action: 1, value: 2, ttl: 3, condition: 4 } as const
export const argumentsPerOperation = 5
/** Offsets of the trailing arguments, which follow all keys or operations. CASKADE.READ has only the first two. */
export const tail = { level: 0, since: 1, lane: 2, serial: 3, isRetry: 4 } as const
export const readTail = 2
export const writeTail = 5
export const contextPrefix = 0x40
/** The `level` of an update, followed by the version that it has read. */
export const updateLevel = /^(\w*) IFVERSION (\d+)( MERGES)?$/i
/** Maximum time to live: more than 100,000 years. */
const ttlMaxMs = 2 ** 52

export function wholeNumber(
  args: CommandArguments,
  index: number,
  what: string,
  max = Number.MAX_SAFE_INTEGER,
): number {
  const number = readInteger(args.bytes, args.start(index), args.end(index))
  if (number >= 0 && number <= max) return number
  throw new RangeError(`${what} must be an integer from 0 to ${max}, got '${args.printable(index, 32)}'`)
}

/** Parses an argument that selects partitions, with one digit for each. */
export function partitionsIn(digits: Buffer, count: number): Set<number> {
  if (digits.length !== count || !/^0*1[01]*$/.test(digits.toString('latin1')))
    throw new RangeError(
      `PARTITIONS must be a string of ${count} digits, each 0 or 1, that selects at least one partition`,
    )
  return new Set(digits.keys().filter((partition) => digits[partition] === 0x31))
}

export function checkDatabase(database: number): void {
  if (database !== 0) throw new RangeError('this command works only in database 0')
}

/** Reads the operations of CASKADE.WRITE from its arguments. Throws a `RangeError` for an invalid operation. */
export class WriteArguments implements OperationReader {
  keyCount = 0
  #args!: CommandArguments

  /** Points the reader at another command's arguments. */
  reset(args: CommandArguments): this {
    const count = args.count - 1 - writeTail
    if (count % argumentsPerOperation !== 0)
      throw new RangeError(`each operation must have ${argumentsPerOperation} arguments`)
    this.#args = args
    this.keyCount = count / argumentsPerOperation
    return this
  }

  keyBytes(): Uint8Array {
    return this.#args.bytes
  }

  keyStart(index: number): number {
    return this.#args.start(at(index, field.key))
  }

  keyEnd(index: number): number {
    return this.#args.end(at(index, field.key))
  }

  typeOf(index: number): 'put' | 'delete' | 'check' {
    const action = at(index, field.action)
    return this.#args.is(action, 'delete') ? 'delete' : this.#args.is(action, 'check') ? 'check' : 'put'
  }

  hasCondition(index: number): boolean {
    return this.#args.length(at(index, field.condition)) > 0
  }

  accepts(index: number, version: number): boolean {
    const args = this.#args
    const condition = at(index, field.condition)
    if (args.bytes[args.start(condition)] !== contextPrefix)
      return version === wholeNumber(args, condition, 'a version')
    if (args.length(condition) === 1) return version === 0
    // An update has read the key in a multi-master bucket, which it has left since.
    if (updateLevel.test(args.text(args.count - writeTail + tail.level))) return false
    throw new RangeError('a context needs a multi-master bucket, but the key is in a strong bucket')
  }

  valueBytes(): Uint8Array {
    return this.#args.bytes
  }

  valueStart(index: number): number {
    return this.#args.start(at(index, field.value))
  }

  valueEnd(index: number): number {
    return this.#args.end(at(index, field.value))
  }

  tagOf(index: number): number {
    const tag = wholeNumber(this.#args, at(index, field.action), 'a tag', valueTag.binary)
    // Validate JSON values, because HTTP responses embed them verbatim.
    if (tag === valueTag.json && !isJson(this.#args.view(at(index, field.value))))
      throw new RangeError(`the value is not valid JSON, although its type tag ${tag} says so`)
    return tag
  }

  expiryOf(index: number, now: number): number | undefined {
    if (this.#args.is(at(index, field.ttl), 'keep')) return undefined
    const ttlMs = wholeNumber(this.#args, at(index, field.ttl), 'a ttl', ttlMaxMs)
    return ttlMs && now + ttlMs
  }
}

/** Returns the argument index of one field of an operation. */
const at = (operation: number, offset: number) => 1 + operation * argumentsPerOperation + offset
