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

/** Throws a `TypeError` that names `call`, unless `options` is an ordinary object or `undefined`. */
export function checkOptionsObject(call: string, options: unknown): void {
  if (options !== undefined && !isOptionsObject(options))
    throw new TypeError(`the options of ${call} are an object, not ${kindOf(options)}`)
}

/** Throws a `TypeError` that names the option, unless `value` is a boolean or `undefined`. */
export function checkBoolean(name: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean')
    throw new TypeError(`${name} is true or false, not ${kindOf(value)}`)
}

/** Whether `value` has the shape of an `AbortSignal`. */
export function isSignal(value: unknown): boolean {
  const signal = value as AbortSignal | undefined
  return typeof signal?.aborted === 'boolean' && typeof signal.addEventListener === 'function'
}

/** Throws a `TypeError` unless `signal` is an `AbortSignal` or `undefined`. */
export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal !== undefined && !isSignal(signal)) throw new TypeError(`signal is an AbortSignal, not ${kindOf(signal)}`)
}

/** Describes the type of a value for an error message, without revealing its content. */
export function kindOf(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  return typeof value !== 'object' || isOptionsObject(value) ? typeof value : taggedName.call(value).slice(8, -1)
}
