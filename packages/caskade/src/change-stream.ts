import { isDate } from 'node:util/types'
import {
  EventTurn,
  followHistory,
  kindOf,
  type ListedRecord,
  type StoreHistory,
  type StreamEvent,
  withoutHead,
} from '@caskade/engine'
import { checkOptions } from './call-options.js'
import type { HistoryOptions, HistoryState, Key, StreamChange, StreamOptions } from './database.js'
import { encodeKey, type RecordDecoder } from './record-codec.js'

// The history and change stream calls that embedded and remote databases share.

export async function changeHistory(history: StoreHistory, given?: HistoryOptions | boolean): Promise<HistoryState> {
  if (given !== undefined) await history.set(given === true ? {} : given)
  return history.status()
}

/** Implements `watch` with `since`. `records` lists the existing records under a prefix, for `since: 'snapshot'`. */
export function changeStream<K extends Key>(
  history: StoreHistory,
  records: (prefix: Uint8Array) => AsyncIterable<readonly ListedRecord[]>,
  decoder: RecordDecoder<K>,
  options: StreamOptions,
): AsyncIterable<StreamChange<unknown, K>> {
  checkOptions('watch', options)
  const { since: given, signal } = options
  const since = isDate(given) ? Math.max(0, given.getTime()) : given
  if (isDate(given) ? Number.isNaN(since) : typeof since !== 'string')
    throw new TypeError(`since is a cursor, a valid Date or 'snapshot', not ${kindOf(given)}`)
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
        records: () => records(prefix),
      }))
        for (const event of events) {
          signal?.throwIfAborted()
          yield changeOf(event, decoder)
          await turn.spend(1)
        }
    },
  }
}

function changeOf<K extends Key>(event: StreamEvent, decoder: RecordDecoder<K>): StreamChange<unknown, K> {
  const { type, key, value, expiresAt, version, cursor, last } = event
  if (type === 'put')
    return {
      type,
      key: decoder.key(key),
      value: decoder.recordValue(withoutHead(event)),
      version,
      expiresAt: expiresAt || undefined,
      cursor,
      last,
    }
  if (type === 'delete') return { type: 'del', key: decoder.key(key), version, cursor, last }
  if (type !== 'deleteRange') return { type, cursor, last }
  const lt = value.length === 0 ? undefined : Buffer.from(value)
  return { type: 'clear', gte: Buffer.from(key), lt, version, cursor, last }
}
