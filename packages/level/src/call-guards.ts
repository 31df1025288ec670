import { checkOptionsObject } from '@caskade/engine'
import { describeValue, typeError, unknownOption } from '@caskade/engine/internal'

/** The members of a database or sublevel that `guardCalls` wraps or uses. */
interface GuardedLevel {
  put(key: unknown, value: unknown, options?: unknown): Promise<void>
  clear(options?: ClearOptions | null): Promise<void>
  keyEncoding(encoding: unknown): { commonName: string }
  _sublevel(name: unknown, options: unknown): GuardedLevel
}

type ClearOptions = Readonly<Record<string, unknown>>

/**
 * Key encodings in which an `undefined` bound is a mistake. Others, such as charwise, may sort `undefined` as a value.
 */
const encodingsWithoutUndefined = ['utf8', 'json', 'buffer', 'view', 'hex', 'base64']

/**
 * Wraps `put` and `clear` so that they reject invalid options, also in all sublevels. abstract-level ignores options of
 * the wrong type before its private methods see them, so `clear('user:')` would delete everything, and
 * `put(key, value, 60000)` would never expire.
 */
export function guardCalls(database: object): void {
  const level = database as GuardedLevel
  const { put, clear, _sublevel } = level
  const guards: Partial<GuardedLevel> = {
    put(key, value, options) {
      if (options === undefined || typeof options === 'object') return put.call(level, key, value, options)
      return Promise.reject(typeError('the options of put', 'an object, such as { ttl }', options))
    },
    async clear(options) {
      if (options !== undefined && options !== null) checkClear(level, options)
      return clear.call(level, options)
    },
    _sublevel(name, options) {
      const sublevel = _sublevel.call(level, name, options)
      guardCalls(sublevel)
      return sublevel
    },
  }
  for (const [name, value] of Object.entries(guards))
    Object.defineProperty(level, name, { value, writable: true, configurable: true })
}

function checkClear(level: GuardedLevel, options: ClearOptions): void {
  checkOptionsObject('clear', options)
  for (const name of ['prefix', 'start', 'end'])
    if (name in options) throw unknownOption('clear', name, ['gt', 'gte', 'lt', 'lte'])
  const { limit } = options
  if (limit !== undefined && !Number.isInteger(limit) && limit !== Number.POSITIVE_INFINITY)
    throw new TypeError(`the option "limit" of clear() must be an integer, got ${describeValue(limit)}`)
  if (!encodingsWithoutUndefined.includes(level.keyEncoding(options.keyEncoding).commonName)) return
  for (const name of ['gt', 'gte', 'lt', 'lte'])
    if (name in options && options[name] === undefined)
      throw new TypeError(
        `the bound "${name}" of clear() is undefined, which would delete too much: ` +
          'remove the property if the range has no such bound',
      )
}
