import { slotCount } from '@caskade/engine'
import { describeValue } from '@caskade/engine/internal'
import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { rangeUnder } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type BucketEntry, valueBytesOf } from '../../routing/multi-master/multi-master.js'
import { pageBytesMax } from '../../routing/request/response-limits.js'
import type { Router } from '../../routing/router.js'
import { preferredType } from '../input/accept.js'
import { jsonType, type KvContext, ndjsonType } from '../kv-context.js'
import { ListQuery, ListResponse, listLimitDefault, RecordLine } from '../kv-schema.js'
import { cursorAfter, keyOfCursor } from './list-cursor.js'
import { pageJson, pageLines } from './record-json.js'

const refuse = (message: string): RequestError => new RequestError('CASKADE_BAD_REQUEST', message)

function partitionsIn(slots: string, router: Router): Set<number> {
  const [first, last] = /^(\d{1,5})-(\d{1,5})$/.exec(slots)?.slice(1).map(Number) ?? []
  if (first === undefined || last === undefined || first > last || last >= slotCount)
    throw refuse(`"slots" must be a range FIRST-LAST within 0 to ${slotCount - 1}, got ${describeValue(slots)}`)
  const count = router.localMember!.partitionCount
  const width = slotCount / count
  return new Set(
    [...Array(count).keys()].filter((partition) => partition * width >= first && partition * width <= last),
  )
}

/**
 * Checks a listing by slots. Returns its bucket if the listing ends with that bucket's own keys, which come before all
 * others with the prefix.
 */
function onlyBucketOf(
  { localMember }: Router,
  prefix: Uint8Array,
  { nested, databases }: { nested?: boolean; databases?: boolean },
): MultiMasterBucket | undefined {
  const table = localMember?.buckets?.stored
  const bucket = table?.multiMasterOf(prefix)
  if (table === undefined || bucket === undefined)
    throw refuse('"slots" works only for multi-master buckets: set "prefix" to a key prefix inside one')
  const hasOthers = bucket.prefix === '' || table.spansIn(rangeUnder(prefix)).some((span) => span.bucket !== bucket)
  // An export of 0.4.0 would go on to list the other keys a second time.
  if (databases && nested === undefined && hasOthers)
    throw refuse(
      'query parameter "nested" is required when "slots" and "databases" are used for the default bucket, or ' +
        'for a bucket that contains others. If this request comes from "caskade export", use a release after ' +
        '0.4.0',
    )
  return nested === false ? bucket : undefined
}

/** Registers `GET /api/v1/kv`, which lists records in key order, one page at a time. */
export function listRoute({ router }: KvContext): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      '/api/v1/kv',
      {
        schema: {
          operationId: 'listRecords',
          tag: 'Records',
          summary: 'List records',
          description:
            `Returns a page of up to \`limit\` records and about ${pageBytesMax / 2 ** 20} MiB, in bytewise key order except within a ` +
            'multi-master bucket. A listing is not a snapshot: later pages reflect intervening writes.',
          querystring: ListQuery,
          responses: {
            200: {
              description: 'A page of records. As NDJSON, it has one record per line, and its cursor is in a header.',
              headers: ['caskade-cursor'],
              content: { 'application/json': ListResponse, 'application/x-ndjson': RecordLine },
            },
          },
        },
      },
      async (request, reply) => {
        const { prefix, limit = listLimitDefault, cursor, slots, values = true, databases = false } = request.query
        const type = preferredType(request.headers.accept, ['application/json', 'application/x-ndjson'])
        const start = prefix === undefined ? undefined : Buffer.from(prefix, 'latin1')
        if (slots === undefined && request.query.nested !== undefined) throw refuse('"nested" requires "slots"')
        const only = slots === undefined ? undefined : onlyBucketOf(router, start ?? new Uint8Array(), request.query)
        const after =
          cursor === undefined
            ? undefined
            : await keyOfCursor(cursor, (long, visit) => router.visit({ prefix: long, limit: listLimitDefault }, visit))
        const range = {
          ...(start && { prefix: start }),
          ...(after && { after }),
          ...(slots !== undefined && { partitions: partitionsIn(slots, router) }),
          database: databases ? undefined : 0,
          // Fetch one extra record to find out whether another page follows.
          limit: limit + 1,
          bytesMax: pageBytesMax,
          keysOnly: !values,
        }

        const entries: BucketEntry[] = []
        let bytes = 0
        let more = false
        await router.visit(range, (entry) => {
          if (only !== undefined && router.localMember!.buckets?.stored.of(entry.key)?.prefix !== only.prefix)
            return false
          more = entries.length === limit || bytes >= pageBytesMax
          if (more) return false
          entries.push(entry)
          bytes += entry.key.length + valueBytesOf(entry)
          return true
        })
        const next = more ? cursorAfter(entries.at(-1)!.key) : undefined
        reply.header('vary', 'accept')
        if (type === 'application/json') return reply.type(jsonType).send(pageJson(entries, values, { cursor: next }))
        if (next !== undefined) reply.header('caskade-cursor', next)
        return reply.type(ndjsonType).send(pageLines(entries, values))
      },
    )
  }
}
