import { compareBytes } from '../../bytes/bytes.js'
import type { Catalog } from '../../catalog.js'
import type { StoreEvent } from '../../store.js'
import type { StoreIndexes } from '../../store-indexes.js'
import { IndexBuilder } from './index-builder.js'
import { withRebuilt } from './index-policy.js'
import { IndexShape } from './index-shape.js'
import { Indexes } from './indexes.js'
import { type IndexHost, StoreIndexSource } from './store-index-source.js'

const noteEveryMs = 1000
const readOnly = {
  code: 'CASKADE_READ_ONLY',
  message: 'an index cannot be built in a store that was opened with readOnly',
} as const

/** The indexes of a store alone, and their builder. */
export function keptIndexes(
  host: IndexHost,
  {
    isReadOnly,
    isActive,
    onEvent,
  }: { isReadOnly: boolean; isActive: () => boolean; onEvent: ((event: StoreEvent) => void) | undefined },
): { indexes: StoreIndexes; builder: IndexBuilder } {
  const source = new StoreIndexSource(host)
  const builder = new IndexBuilder(source, {
    isWanted: () => !isReadOnly && isActive(),
    onError: ({ message }) => onEvent?.({ level: 'warn', name: 'index-not-built', details: { reason: message } }),
    noteEveryMs,
  })
  return { indexes: new Indexes(source, () => (isReadOnly ? readOnly : builder.problem)), builder }
}

/** The indexes that are for some key from `first` to `last` begin again. Without these: all. */
export const withStale = (catalog: Catalog, first?: Uint8Array, last?: Uint8Array): Catalog =>
  withRebuilt(
    catalog,
    (index) => {
      const { gte, lt } = IndexShape.of(index).keys
      return !first || !last || (compareBytes(gte, last) <= 0 && (lt === undefined || compareBytes(first, lt) < 0))
    },
    Math.random(),
  )
