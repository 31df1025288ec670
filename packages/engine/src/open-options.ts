import { type EncryptionOptions, keyRingOf } from './interface/key-ring.js'
import type { RecordLogOptions } from './interface/record-log.js'
import type { OpenOptions } from './interface/store.js'
import { segmentBytesMax } from './log/segment-format.js'
import { checkOptionsObject, describeValue, isSignal, unknownOption } from './tools/argument-types.js'

interface OptionRule {
  expected: string
  error: typeof TypeError | typeof RangeError
  allows(value: unknown): boolean
}

const oneOf = (...names: string[]): OptionRule => ({
  expected: names.map((name) => `'${name}'`).join(' or '),
  error: TypeError,
  allows: (value) => names.includes(value as string),
})
const wholeNumber = (unit: string, min: number, max: number): OptionRule => ({
  expected: `an integer from ${min} to ${max} (${unit})`,
  error: RangeError,
  allows: (value) => Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max,
})
const ofType = (type: 'boolean' | 'function'): OptionRule => ({
  expected: `a ${type}`,
  error: TypeError,
  allows: (value) => typeof value === type,
})

export const segmentBytesMin: number = 8 << 10

const rules: Record<keyof OpenOptions, OptionRule> = {
  store: oneOf('lsm', 'bitcask'),
  durability: oneOf('os', 'interval', 'sync'),
  // The maximum is Node's timer limit: timers with a longer delay fire immediately.
  syncIntervalMs: wholeNumber('milliseconds', 1, 2 ** 31 - 1),
  memtableBytes: wholeNumber('bytes', segmentBytesMin, segmentBytesMax),
  memtableBytesMax: wholeNumber('bytes', 0, segmentBytesMax),
  garbageRatio: {
    expected: 'a number from 0.1 to Infinity',
    error: RangeError,
    allows: (value) => typeof value === 'number' && value >= 0.1,
  },
  segmentGrowth: wholeNumber('a factor', 2, 1024),
  staggersFlushes: ofType('boolean'),
  changesBytes: wholeNumber('bytes', 0, Number.MAX_SAFE_INTEGER),
  dataFileBytes: wholeNumber('bytes', segmentBytesMin, segmentBytesMax),
  cacheBytes: wholeNumber('bytes', 0, Number.MAX_SAFE_INTEGER),
  mappedBytes: wholeNumber('bytes', 0, Number.MAX_SAFE_INTEGER),
  warmupBytes: wholeNumber('bytes', 0, Number.MAX_SAFE_INTEGER),
  tableMemoryBytes: wholeNumber('bytes', 0, Number.MAX_SAFE_INTEGER),
  memoryGroup: { expected: 'an object', error: TypeError, allows: (value) => Object(value) === value },
  coldKeys: {
    expected: 'an object with the bytes gte and lt',
    error: TypeError,
    allows: (value) => [Object(value).gte, Object(value).lt].every(ArrayBuffer.isView),
  },
  bloomBitsPerKey: wholeNumber('bits', 0, 64),
  compression: oneOf('lz4', 'none'),
  // A small `blockBytes` is safe, because a block always holds at least one record.
  blockBytes: wholeNumber('bytes', 64, 1 << 20),
  tableBytes: wholeNumber('bytes', 1, Number.MAX_SAFE_INTEGER),
  mmap: oneOf('on', 'auto', 'off'),
  damagedTables: oneOf('stop', 'set-aside'),
  repairs: ofType('boolean'),
  readOnly: ofType('boolean'),
  lockWaitMs: {
    expected: 'a number of milliseconds from 0 to Infinity',
    error: RangeError,
    allows: (value) => typeof value === 'number' && value >= 0,
  },
  signal: { expected: 'an AbortSignal', error: TypeError, allows: isSignal },
  isMember: ofType('boolean'),
  softDeletes: ofType('boolean'),
  sequenceMax: wholeNumber('writes', 0, Number.MAX_SAFE_INTEGER),
  beforeFlush: ofType('function'),
  uniqueVersions: ofType('boolean'),
  blocksWriters: ofType('boolean'),
  encryption: {
    expected: '{ keys }',
    error: TypeError,
    allows: (value) => keyRingOf(value as EncryptionOptions) !== undefined,
  },
  clock: ofType('function'),
  time: { expected: 'an object', error: TypeError, allows: (value) => typeof value === 'object' },
  runtime: { expected: 'an object', error: TypeError, allows: (value) => typeof value === 'object' },
  onEvent: ofType('function'),
}

const recordLogRules: Record<keyof RecordLogOptions, OptionRule> = {
  mmap: rules.mmap,
  segmentBytes: rules.memtableBytes,
  onEvent: rules.onEvent,
  isMember: rules.isMember,
  onDamage: rules.onEvent,
  encryption: rules.encryption,
  lockWaitMs: rules.lockWaitMs,
  signal: rules.signal,
}

/** The function that the user called, and the options that it handles itself. */
interface Caller {
  readonly name: string
  readonly ownOptions?: readonly string[]
}

/**
 * Validates the arguments of `openStore`. Throws a `TypeError` or `RangeError` that names the option, the expected
 * value and the actual one.
 */
export function checkOpenOptions(
  directory: string,
  options: OpenOptions,
  caller: Caller = { name: 'openStore' },
): void {
  check(caller, rules, directory, options)
  if (options.store !== 'bitcask') return
  if (options.encryption !== undefined)
    throw new TypeError('a bitcask store cannot be encrypted: turn it into an lsm store with "caskade convert"')
  for (const name of ['sequenceMax', 'beforeFlush'] as const)
    if (options[name] !== undefined)
      throw new TypeError(`the option ${name} works only with an lsm store, but this is a bitcask store`)
}

export function checkRecordLogOptions(directory: string, options: RecordLogOptions): void {
  check({ name: 'openRecordLog' }, recordLogRules, directory, options)
}

function check(caller: Caller, rules: Record<string, OptionRule>, directory: string, options: object): void {
  if (typeof directory !== 'string' || directory === '' || directory.includes('\0'))
    throw new TypeError(`the directory of a store must be a path, got ${describeValue(directory)}`)
  checkOptionsObject(caller.name, options)
  for (const [name, value] of Object.entries(options)) {
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined
    if (rule === undefined)
      throw unknownOption(caller.name, name, [...Object.keys(rules), ...(caller.ownOptions ?? [])])
    checkValue(name, rule, value)
  }
}

/**
 * Validates the known store options and ignores unknown names, for callers that accept any `OpenOptions` but use only
 * some.
 */
export function checkKnownOptions(caller: string, options: OpenOptions): void {
  checkOptionsObject(caller, options)
  for (const [name, rule] of Object.entries(rules)) checkValue(name, rule, options[name as keyof OpenOptions])
}

function checkValue(name: string, rule: OptionRule, value: unknown): void {
  if (value === undefined || rule.allows(value)) return
  const error = rule.error === RangeError && typeof value !== 'number' ? TypeError : rule.error
  throw new error(`the option ${name} must be ${rule.expected}, got ${describeValue(value)}`)
}
