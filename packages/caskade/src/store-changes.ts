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

/** How far a slow reader may be behind, even if the log no longer has what comes next. */
const readAheadBytes = 16 << 20
/** Roughly what a change takes besides key and value. */
const changeBytes = 200

/**
 * The changes from now on of keys that begin with `prefix`, until the store closes. They are read ahead, because the log
 * keeps them only until they have been flushed to a table.
 */
export function changesUnder(
  store: Store,
  prefix: Uint8Array,
  signal: AbortSignal | undefined,
): AsyncIterable<VersionedChange> {
  const withVersion = versionAssigner(store)
  const cancellation = new AbortController()
  // Not `AbortSignal.any`, which refuses a signal of another realm.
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

/** Leaves out derived records and pages. The log has no hybrid time of a deletion: it gets one between those of its neighbours. */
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
