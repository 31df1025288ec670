import { prefixSuccessor } from '@caskade/engine'
import type { Database, KeyRange } from './database.js'

/** What this process knows of the Keyv stores on one database. */
export class SharedKeyvState {
  static readonly #byDatabase = new WeakMap<Database, SharedKeyvState>()
  /** Those of Keyv 5. Keyv 6 does not tell its namespace to the store. */
  readonly namespaces = new Set<string>()
  /** Stores that are not disconnected. */
  storeCount = 0
  /** Instances of Keyv. */
  keyvCount = 0

  static of(database: Database): SharedKeyvState {
    const shared = SharedKeyvState.#byDatabase.get(database) ?? new SharedKeyvState()
    SharedKeyvState.#byDatabase.set(database, shared)
    return shared
  }

  /** The keys of a namespace, without those of others that begin like it: `app:pages` is no part of `app`. */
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
