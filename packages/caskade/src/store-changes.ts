import { ReadableStream } from 'node:stream/web'
import {
  CaskadeError,
  type Change,
  isChangeUnder,
  isDerivedChange,
  isOfCollection,
  isPageKey,
  type Store,
  versionMin,
  withoutHead,
} from '@caskade/engine'

export type VersionedChange = Change & { readonly version: number }

/** Maximum size of the changes buffered for a slow reader. Buffered changes outlive their removal from the log. */
const readAheadBytes = 16 << 20
/** Estimated memory of a buffered change, in addition to its key and value. */
const changeBytes = 200

/**
 * Streams all future changes to keys under `prefix`, until the store closes. Changes are read ahead into a buffer,
 * because the log keeps them only until they are flushed to a table.
 */
export function changesUnder(
  store: Store,
  prefix: Uint8Array,
  signal: AbortSignal | undefined,
): AsyncIterable<VersionedChange> {
  const withVersion = versionAssigner(store)
  const cancellation = new AbortController()
  // Forward the abort manually, because `AbortSignal.any` rejects a signal from another realm.
  const onAbort = () => cancellation.abort(signal!.reason)
  const removeListener = () => signal?.removeEventListener('abort', onAbort)
  const changes = store
    .changes(store.stats().sequence, { live: true, signal: cancellation.signal })
    [Symbol.asyncIterator]()
  if (signal?.aborted) onAbort()
  else signal?.addEventListener('abort', onAbort)
  return new ReadableStream<VersionedChange>(
    {
      async pull(controller) {
        for (;;) {
          const step = await changes.next().catch((error: unknown) => {
            removeListener()
            return endIfClosed(error)
          })
          if (step.done) return controller.close()
          const change = withVersion(step.value)
          if (change !== undefined && isChangeUnder(change, prefix)) return controller.enqueue(change)
        }
      },
      cancel() {
        removeListener()
        cancellation.abort()
      },
    },
    {
      highWaterMark: readAheadBytes,
      size: (change) => changeBytes + (change.type === 'put' ? change.key.length + change.value.length : 0),
    },
  )
}

/**
 * Returns a function that assigns each change its version, and drops changes to internal records, such as index entries
 * and the B-tree pages of Redis collections. The log stores no timestamp for a deletion, so a deletion gets a version
 * between those of the changes before and after it.
 */
function versionAssigner(store: Store): (change: Change) => VersionedChange | undefined {
  let latest = store.catalog?.latest ?? 0
  let beginsBatch = true
  return (change) => {
    const guessed = latest + Number(beginsBatch)
    beginsBatch = change.batchEnd
    if (store.catalog?.value !== undefined && isDerivedChange(change)) return undefined
    if (change.type !== 'deleteRange' && isPageKey(change.key) && store.isFormatRaised === true) return undefined
    latest = change.type === 'put' ? change.version : latest < versionMin ? change.sequence : guessed
    if (change.type === 'put' && isOfCollection(change.tag)) return withoutHead({ ...change, value: new Uint8Array() })
    return { ...change, version: latest }
  }
}

function endIfClosed(error: unknown): IteratorReturnResult<undefined> {
  if (error instanceof CaskadeError && error.code === 'CASKADE_CLOSED') return { done: true, value: undefined }
  throw error
}
