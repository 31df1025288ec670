import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import {
  collectionTypeOf,
  followHistory,
  type HistoryRequest,
  keptBuffer,
  type ListedRecord,
  type MultiMasterState,
  type StreamEvent,
} from '@caskade/engine'
import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { allByClock } from '../../keyspace/clock-times.js'
import type { RequestError } from '../../keyspace/request-error.js'
import { escapeLineSeparators } from '../../line-separators.js'
import { historyChangeChecks } from '../../redis/acl-checks.js'
import type { EntryPage } from '../../routing/multi-master/bucket-listing.js'
import type { BucketEntry } from '../../routing/multi-master/multi-master.js'
import { pageBytesMax } from '../../routing/request/response-limits.js'
import type { Router } from '../../routing/router.js'
import type { ListedRange } from '../../routing/strong/cluster-scans.js'
import { Type } from '../../schema-type.js'
import { eventsType } from '../event-source.js'
import { errorResponse } from '../http-error.js'
import { preferredType } from '../input/accept.js'
import { readJsonBody } from '../input/json-body.js'
import { jsonType, ndjsonType } from '../kv-context.js'
import { CollectionType, ErrorDetail, Key, NoQuery, optionalFlag, optionalText, valueMembers } from '../kv-schema.js'
import { jsonBody, jsonResult } from '../open-api/route-schema.js'
import type { HttpPort } from '../port/http-port.js'
import type { OnFailure } from '../response-rules.js'
import { type JsonWriter, jsonBytes } from './json-writer.js'
import { writeKey, writeSiblings, writeValue } from './record-json.js'

const changesPath = '/api/v1/changes'
const historyPath = '/api/v1/history'

const integer = (minimum: number, description: string) =>
  Type.Optional(Type.Integer({ minimum, maximum: Number.MAX_SAFE_INTEGER, description }))

const settings = {
  keepMs: integer(1000, 'How long changes are retained. Default: one day.'),
  bytesMax: integer(1 << 20, 'The disk space per node above which the oldest changes are removed. Default: 4 GiB.'),
}
const HistorySettings = Type.Object(settings, { additionalProperties: false, title: 'HistorySettings' })
const HistoryResponse = Type.Object(
  {
    isOn: Type.Boolean({ description: 'Whether the history is enabled.' }),
    ...settings,
    oldest: optionalText('The oldest cursor from which changes can be read.'),
    newest: optionalText('The cursor from which only future changes are read.'),
    keptMs: integer(0, 'The time span that is currently retained.'),
    bytes: integer(0, 'The approximate disk space of the history on this node.'),
    multiMaster: Type.Optional(
      Type.Object(
        {
          unpublishedMs: Type.Number({ description: 'The age of the oldest change that is not in the history yet.' }),
          unreachableNodes: Type.Integer({
            description: 'The number of nodes that did not respond, and may have older changes.',
          }),
        },
        {
          title: 'PublicationLag',
          description: 'How far the history lags behind the multi-master buckets of a cluster.',
        },
      ),
    ),
  },
  { title: 'HistoryStatus' },
)
const ChangesQuery = Type.Object(
  {
    prefix: optionalText('Streams only the changes of keys that start with these bytes.'),
    since: optionalText(
      'Where the stream starts: a cursor, a time in Unix milliseconds, or `snapshot`, which delivers all existing records first. Default: now.',
    ),
    multiMaster: optionalFlag(
      'Whether the keys of multi-master buckets are included. Default: true. They are always included if `prefix` covers no strong keys.',
    ),
  },
  { additionalProperties: false },
)
const ChangesHeaders = Type.Object({
  'Last-Event-ID': optionalText('A cursor that overrides `since`. An `EventSource` sends it when it reconnects.'),
})
const ChangeLine = Type.Object(
  {
    type: Type.String({ description: '`put`, `del`, `clear`, `progress`, `reset` or `error`.' }),
    cursor: optionalText('Pass it as `since` to resume after this event. Absent in an `error` event.'),
    last: optionalFlag('Whether this is the last event of its commit.'),
    key: Type.Optional(Key),
    version: Type.Optional(Type.Integer({ description: 'The version of the write.' })),
    ...valueMembers,
    collection: Type.Optional(CollectionType),
    gte: Type.Optional(Key),
    lt: Type.Optional(Key),
    error: Type.Optional(ErrorDetail),
  },
  {
    title: 'ChangeEvent',
    description:
      'One NDJSON line, or the data of one server-sent event. `put` and `del` have a `key`. `clear` deletes the keys ' +
      'from `gte` up to but excluding `lt`, if there is one. `progress` only advances the cursor. After `reset`, changes ' +
      'may be missing, so restart from a snapshot. `error` ends the stream.',
  },
)

interface HistoryRouteOptions {
  readonly router: Router
  readonly onFailure: OnFailure
}

/**
 * Registers `/api/v1/history`, which enables and configures the change history, and `/api/v1/changes`, which streams
 * it.
 */
export function historyRoutes({ router, onFailure }: HistoryRouteOptions, port: HttpPort): FastifyPluginAsyncTypebox {
  const { history, env } = router
  const status = async () => JSON.stringify(await history.status())
  return async (app) => {
    app.get(
      historyPath,
      {
        schema: {
          operationId: 'getHistory',
          tag: 'Changes',
          summary: 'Get the settings and the retained span of the history',
          querystring: NoQuery,
          responses: { 200: jsonResult('The status of the history.', HistoryResponse) },
        },
      },
      async (_request, reply) => reply.type(jsonType).send(await status()),
    )
    app.put(
      historyPath,
      {
        schema: {
          operationId: 'enableHistory',
          tag: 'Changes',
          summary: 'Enable the history, or change its settings',
          description: 'Omitted settings keep their values.',
          querystring: NoQuery,
          requestBody: jsonBody(HistorySettings),
          responses: {
            200: jsonResult('The status after the change.', HistoryResponse),
            409: 'The store does not support a history, or the request needs a finished upgrade of the cluster.',
          },
        },
      },
      async (request, reply) => {
        const settings = readJsonBody(request, HistorySettings)
        request.caller?.check('caskade.history|on', historyChangeChecks(env.catalog, settings))
        await history.set(settings)
        return reply.type(jsonType).send(await status())
      },
    )
    app.delete(
      historyPath,
      {
        schema: {
          operationId: 'disableHistory',
          tag: 'Changes',
          summary: 'Disable the history, and delete it',
          querystring: NoQuery,
          responses: { 200: jsonResult('The status after the change.', HistoryResponse) },
        },
      },
      async (_request, reply) => {
        await history.set(false)
        return reply.type(jsonType).send(await status())
      },
    )

    app.get(
      changesPath,
      {
        exposeHeadRoute: false,
        schema: {
          operationId: 'streamChanges',
          tag: 'Changes',
          summary: 'Stream the changes after a cursor',
          description: 'The response does not end, so read it incrementally.',
          querystring: ChangesQuery,
          headers: ChangesHeaders,
          responses: {
            200: {
              description: 'An endless stream of changes, as NDJSON or as server-sent events.',
              content: { 'application/x-ndjson': ChangeLine, [eventsType]: ChangeLine },
            },
            409: 'The history is disabled, or the request needs a finished upgrade of the cluster.',
            410: 'The changes after `since` are no longer retained. Restart from a snapshot.',
          },
        },
      },
      async (request, reply) => {
        const isEvents = preferredType(request.headers.accept, ['application/x-ndjson', eventsType]) === eventsType
        const since = (request.headers['last-event-id'] as string | undefined) || request.query.since
        const prefix = keptBuffer(Buffer.from(request.query.prefix ?? '', 'latin1'))
        const response = reply.raw
        const controller = new AbortController()
        const { signal } = controller
        port.openStreams.add(controller)
        response.once('close', () => {
          port.openStreams.delete(controller)
          controller.abort()
        })
        if (port.isClosing || response.destroyed) controller.abort()
        const asked = request.query.multiMaster
        const multiMaster = history.includedBucket(prefix, asked) === undefined ? asked : true
        const selection = { prefix, database: 0, multiMaster }
        const records = (hasMultiMaster: boolean) => snapshotRecords(router, prefix, hasMultiMaster)
        const batches = followHistory(history, { ...selection, since, signal, records }, env.runtime)
        try {
          // Read the change history once before sending the headers, so that an error still gets its HTTP status code.
          // For a stream without `since`, this also fixes its starting point, so it includes every write made after the
          // headers arrive.
          const first =
            since === undefined ? (await batches.next()).value : await checkCanStream(router, since, selection)
          reply.hijack()
          const type = isEvents ? eventsType : ndjsonType
          // Without `x-accel-buffering`, nginx would buffer the changes.
          response.writeHead(200, { 'content-type': type, 'cache-control': 'no-store', 'x-accel-buffering': 'no' })
          response.flushHeaders()
          if (first !== undefined) await send(port, response, bytesOf(first, isEvents), signal)
          for await (const batch of batches)
            await send(port, response, bytesOf(allByClock(router.store.clock.steps, batch), isEvents), signal)
        } catch (error) {
          if (!response.headersSent && !signal.aborted) throw error
          if (!response.headersSent) reply.hijack().raw.destroy()
          if (!signal.aborted) {
            const { status, code, message } = errorResponse(error)
            if (status === 500) onFailure(error, code, { method: 'GET', route: changesPath })
            const json = JSON.stringify({ type: 'error', error: { code, message } })
            response.write(escapeLineSeparators(Buffer.from(isEvents ? `data: ${json}\n\n` : `${json}\n`)))
          }
        }
        // Destroy the response of a stalled reader, so that a stopping node does not wait for it.
        if (signal.aborted && response.writableNeedDrain) response.destroy()
        else response.end()
      },
    )
  }
}

/**
 * Throws if the stream cannot start. A partition without a leader is not an error, because the stream then waits for
 * one.
 */
async function checkCanStream({ history }: Router, since: string, selection: HistoryRequest): Promise<undefined> {
  const request = { ...selection, since: since === 'snapshot' ? undefined : since, limit: 1, waitMs: 1 }
  await history.read(request).catch((error: RequestError) => {
    if (error.code !== 'CASKADE_UNAVAILABLE') throw error
  })
}

/** Yields the records for a change stream's initial snapshot. */
async function* snapshotRecords(
  router: Router,
  prefix: Uint8Array,
  multiMaster: boolean,
): AsyncGenerator<ListedRecord[]> {
  const range = {
    ...(prefix.length > 0 && { prefix }),
    database: 0,
    keysOnly: false,
    limit: 1000,
    bytesMax: pageBytesMax,
    atMajority: true,
  }
  let after: Uint8Array | undefined
  let order: ListedRange['order'] = 'any'
  do {
    const page: ListedRange = { ...range, order, ...(after && { after }) }
    const { localMember } = router
    const skipsBuckets = !multiMaster && localMember?.buckets !== undefined
    const listed: EntryPage = await (skipsBuckets ? router.clusterParts!.scans.page(page) : router.list(page))
    yield listed.entries.map(listedRecordOf)
    after = listed.last
    order = listed.order
  } while (after !== undefined)
}

function listedRecordOf(entry: BucketEntry): ListedRecord {
  const { context } = entry
  if (context === undefined) return entry
  const siblings = (entry.siblings ?? [entry]).map((sibling) => ({ ...sibling, timestampMs: sibling.writtenAt }))
  return { ...entry, multiMaster: { context, siblings } }
}

/**
 * Writes to the stream with backpressure. While it waits for the stream to drain, the bytes count against the response
 * budget.
 */
async function send(port: HttpPort, response: ServerResponse, bytes: Buffer, signal: AbortSignal): Promise<void> {
  if (response.write(bytes)) return
  const reservation = { bytes: 0, sinceMs: 0, abort: () => void response.destroy() }
  port.responseBudget.reserve(reservation, bytes.length)
  await once(response, 'drain', { signal }).finally(() => port.responseBudget.release(reservation))
}

function bytesOf(events: readonly StreamEvent[], isEvents: boolean): Buffer {
  const lines = jsonBytes((json) => {
    for (const event of events) {
      if (isEvents) json.text(`id: ${event.cursor}\ndata: `)
      writeChange(json, event)
      json.text(`,"cursor":"${event.cursor}","last":${event.last}}${isEvents ? '\n\n' : '\n'}`)
    }
  })
  return escapeLineSeparators(lines)
}

/** Writes the start of an event's JSON object. The caller appends the cursor and the closing brace. */
function writeChange(json: JsonWriter, event: StreamEvent): void {
  const { type, key, value, tag, version, expiresAt } = event
  if (type === 'put') {
    const collection = collectionTypeOf(tag)
    json.ascii('{"type":"put","key":')
    writeKey(json, key)
    json.ascii(collection === undefined ? ',"value":' : `,"collection":"${collection}"`)
    const encoding = collection === undefined ? writeValue(json, event, true) : undefined
    if (encoding !== undefined) json.ascii(`,"encoding":"${encoding}"`)
  } else if (type === 'delete') {
    json.ascii('{"type":"del","key":')
    writeKey(json, key)
  } else if (type === 'deleteRange') {
    json.ascii('{"type":"clear","gte":')
    writeKey(json, key)
    if (value.length > 0) {
      json.ascii(',"lt":')
      writeKey(json, value)
    }
  } else {
    json.ascii(`{"type":"${type}"`)
    return
  }
  json.ascii(`,"version":${version}`)
  if (type === 'put' && expiresAt !== 0) json.ascii(`,"expiresAt":${expiresAt}`)
  if (event.multiMaster !== undefined) writeState(json, event.multiMaster)
}

/** Writes the further members of a multi-master key, as a read has them. */
function writeState(json: JsonWriter, { context, siblings }: MultiMasterState): void {
  if (siblings.length > 0) json.ascii(`,"timestamp":${siblings[0]!.timestampMs}`)
  const all = siblings.length > 1 ? siblings.map((each) => ({ ...each, writtenAt: each.timestampMs })) : undefined
  writeSiblings(json, context, all, true)
}
