import { didYouMean } from './nearest-name.js'

// Arguments may come from another realm, such as a test runner's `vm` context, so these checks avoid `instanceof`.

const { toString: taggedName } = Object.prototype

/**
 * Whether `value` is an ordinary object. Arrays, regular expressions, dates, maps, promises and byte arrays are not: as
 * options, they would silently mean "no options".
 */
export const isOptionsObject = (value: unknown): value is object =>
  typeof value === 'object' && taggedName.call(value) === '[object Object]'

/** Whether `value` is a promise, or any other object with a `then` method. */
export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'

/** Returns the error "NAME must be EXPECTED, got TYPE". It never shows the value, so it is safe for secrets. */
export const typeError = (name: string, expected: string, value: unknown): TypeError =>
  new TypeError(`${name} must be ${expected}, got ${kindOf(value)}`)

/** Throws a `RangeError` unless `value` is an integer from `min` to `max`. `note` gives its unit or special values. */
export function checkInteger(
  name: string,
  value: unknown,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
  note?: string,
): void {
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) return
  const isOpen = max === Number.MAX_SAFE_INTEGER && !(typeof value === 'number' && value > max)
  const range = isOpen ? `of at least ${min}` : `from ${min} to ${max}`
  throw new RangeError(`${name} must be an integer ${range}${note ? ` (${note})` : ''}, got ${describeValue(value)}`)
}

/** Returns the error for an option that `subject` does not have. It suggests a similar name, or lists a short `known`. */
export function unknownOption(subject: string, name: string, known: readonly string[]): TypeError {
  const list = known.length === 0 ? ': it takes no options' : `: its options are ${known.join(', ')}`
  const advice = didYouMean(name, known, known.length <= 16 ? list : ': remove it')
  return new TypeError(`${subject} has no option ${describeValue(name)}${advice}`)
}

/** Throws a `TypeError` that names `call`, unless `options` is an ordinary object or `undefined`. */
export function checkOptionsObject(call: string, options: unknown): void {
  if (options !== undefined && !isOptionsObject(options))
    throw typeError(`the options of ${call}`, 'an object', options)
}

/** Throws a `TypeError` that names the option, unless `value` is a boolean or `undefined`. */
export function checkBoolean(name: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean') throw typeError(name, 'true or false', value)
}

/** Whether `value` has the shape of an `AbortSignal`. */
export function isSignal(value: unknown): boolean {
  const signal = value as AbortSignal | undefined
  return typeof signal?.aborted === 'boolean' && typeof signal.addEventListener === 'function'
}

/** Throws a `TypeError` unless `signal` is an `AbortSignal` or `undefined`. */
export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal !== undefined && !isSignal(signal)) throw typeError('signal', 'an AbortSignal', signal)
}

/** Describes the type of a value for an error message, without revealing its content. */
export function kindOf(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  return typeof value !== 'object' || isOptionsObject(value) ? typeof value : taggedName.call(value).slice(8, -1)
}

/** Shows a primitive value for an error message, and the type of any other. Do not use it where a secret may be. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.length > 40 ? `${value.slice(0, 40)}…` : value)
  if (typeof value === 'bigint') return `${value}n`
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : kindOf(value)
}

/** Hides the user and password of a URL or address for an error message. It also works on a malformed one. */
export const withoutCredentials = (address: string): string => address.replace(/^([a-z][\w+.-]*:\/\/)?.*@/is, '$1…@')
