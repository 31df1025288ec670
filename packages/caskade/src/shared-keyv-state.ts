import { prefixSuccessor } from '@caskade/engine'
import type { Database, KeyRange } from './database.js'

/** State shared by all `KeyvCaskade` stores of this process that use the same database. */
export class SharedKeyvState {
  static readonly #byDatabase = new WeakMap<Database, SharedKeyvState>()
  /** The namespaces of Keyv 5 instances. Keyv 6 does not pass its namespace to the store. */
  readonly namespaces = new Set<string>()
  /** Number of stores that are still connected. */
  storeCount = 0
  /** Number of Keyv instances that have been given one of the stores. */
  keyvCount = 0

  static of(database: Database): SharedKeyvState {
    const shared = SharedKeyvState.#byDatabase.get(database) ?? new SharedKeyvState()
    SharedKeyvState.#byDatabase.set(database, shared)
    return shared
  }

  /** Returns the key ranges of a namespace, excluding known nested namespaces: `app:pages` is not part of `app`. */
  rangesOf(namespace: string | undefined): KeyRange[] {
    const prefix = prefixOf(namespace)
    const inner = [...this.namespaces]
      .map(prefixOf)
      .filter((other) => other !== prefix && other.startsWith(prefix))
      .map((other) => Buffer.from(other))
      .sort(Buffer.compare)
    const ranges: KeyRange[] = []
    let gte: Uint8Array = Buffer.from(prefix)
    for (const lt of inner) {
      if (Buffer.compare(lt, gte) < 0) continue
      ranges.push({ prefix, gte, lt })
      gte = prefixSuccessor(lt)!
    }
    return [...ranges, { prefix, gte }]
  }
}

export const prefixOf = (namespace: string | undefined): string => (namespace ? `${namespace}:` : '')
