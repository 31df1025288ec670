import { isDate } from 'node:util/types'
import type { StoredRecord } from '@caskade/client'
import {
  EventTurn,
  followHistory,
  keptBuffer,
  type ListedRecord,
  type StoreHistory,
  type StreamEvent,
  withoutHead,
} from '@caskade/engine'
import { typeError } from '@caskade/engine/internal'
import { checkOptions } from './call-options.js'
import type { Entry, HistoryOptions, HistoryState, Key, StreamChange, StreamOptions } from './database.js'
import { encodeKey, type RecordDecoder } from './record-codec.js'

// The history and change stream calls that embedded and remote databases share.

export async function changeHistory(history: StoreHistory, given?: HistoryOptions | boolean): Promise<HistoryState> {
  if (given !== undefined) await history.set(given === true ? {} : given)
  return history.status()
}

type EntryDecoder<K extends Key> = (record: StoredRecord) => Entry<unknown, K>

/**
 * Implements `watch` with `since`. `records` lists the existing records under a prefix, for `since: 'snapshot'`.
 * `entryOf` decodes a multi-master record as a read does, which may merge its siblings.
 */
export function changeStream<K extends Key>(
  history: StoreHistory,
  records: (prefix: Uint8Array, multiMaster: boolean) => AsyncIterable<readonly ListedRecord[]>,
  decoder: RecordDecoder<K>,
  options: StreamOptions,
  entryOf: EntryDecoder<K> = (record) => decoder.entry(record),
): AsyncIterable<StreamChange<unknown, K>> {
  checkOptions('watch', options)
  const { since: given, signal, multiMaster } = options
  const since = isDate(given) ? Math.max(0, given.getTime()) : given
  if (isDate(given) ? Number.isNaN(since) : typeof since !== 'string')
    throw typeError('since', "a cursor, a valid Date or 'snapshot'", given)
  const prefix = encodeKey(options.prefix ?? '')
  return {
    async *[Symbol.asyncIterator]() {
      // The reader has its own count, so that it keeps up with any number of writers.
      const turn = new EventTurn()
      for await (const events of followHistory(history, {
        since,
        prefix,
        database: 0,
        signal,
        multiMaster,
        records: (hasMultiMaster) => records(prefix, hasMultiMaster),
      }))
        for (const event of events) {
          signal?.throwIfAborted()
          yield decoded(event, decoder, entryOf)
          await turn.spend(1)
        }
    },
  }
}

/** An event that cannot be decoded would end each resumed stream too, so its error has the cursor after it. */
function decoded<K extends Key>(
  event: StreamEvent,
  decoder: RecordDecoder<K>,
  entryOf: EntryDecoder<K>,
): StreamChange<unknown, K> {
  try {
    return event.multiMaster === undefined ? changeOf(event, decoder) : multiMasterChangeOf(event, decoder, entryOf)
  } catch (error) {
    if (!(error instanceof TypeError) || event.cursor === 'snapshot') throw error
    const message = `${error.message}. To skip this change, resume from the cursor ${event.cursor}`
    throw Object.assign(new TypeError(message, { cause: error }), { cursor: event.cursor })
  }
}

function multiMasterChangeOf<K extends Key>(
  event: StreamEvent,
  decoder: RecordDecoder<K>,
  entryOf: EntryDecoder<K>,
): StreamChange<unknown, K> {
  const { type, key, version, cursor, last } = event
  if (type !== 'put' && type !== 'delete') return changeOf(event, decoder)
  const state = event.multiMaster!
  const context = Buffer.from(state.context).toString('base64url')
  if (type === 'delete') return { type: 'del', key: decoder.key(key), version, context, cursor, last }
  const siblings = state.siblings.length > 1 ? state.siblings : undefined
  const values = siblings && { siblings: siblings.map((sibling) => decoder.recordValue(sibling)) }
  return { type, ...entryOf({ ...event, siblings }), ...values, context, cursor, last }
}

function changeOf<K extends Key>(event: StreamEvent, decoder: RecordDecoder<K>): StreamChange<unknown, K> {
  const { type, key, value, expiresAt, version, cursor, last } = event
  if (type === 'put')
    return {
      type,
      key: decoder.key(key),
      value: decoder.recordValue(withoutHead(event)),
      version,
      expiresAt: decoder.expiry(expiresAt),
      cursor,
      last,
    }
  if (type === 'delete') return { type: 'del', key: decoder.key(key), version, cursor, last }
  if (type !== 'deleteRange') return { type, cursor, last }
  const lt = value.length === 0 ? undefined : keptBuffer(value)
  return { type: 'clear', gte: keptBuffer(key), lt, version, cursor, last }
}
