import { checkOptionsObject } from '@caskade/engine'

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
      return Promise.reject(new TypeError(`the options of put are an object, such as { ttl }, not ${typeof options}`))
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
    if (name in options) throw new TypeError(`clear has no option ${name}: it takes gt, gte, lt and lte`)
  const { limit } = options
  if (limit !== undefined && !Number.isInteger(limit) && limit !== Number.POSITIVE_INFINITY)
    throw new TypeError(`limit of clear is a whole number, not ${typeof limit === 'number' ? limit : typeof limit}`)
  if (!encodingsWithoutUndefined.includes(level.keyEncoding(options.keyEncoding).commonName)) return
  for (const name of ['gt', 'gte', 'lt', 'lte'])
    if (name in options && options[name] === undefined)
      throw new TypeError(`${name} of clear is undefined: leave it out if there is to be no such bound`)
}
