import { keysWithin, scanRange, slotCount } from '@caskade/engine'
import { describeValue } from '@caskade/engine/internal'
import type { FastifyPluginAsyncTypebox, Static } from '@fastify/type-provider-typebox'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { allByClock } from '../../keyspace/clock-times.js'
import { rangeUnder } from '../../keyspace/keys.js'
import { decodeOrder, encodeOrder, type ListOrder } from '../../keyspace/list-order-format.js'
import { RequestError } from '../../keyspace/request-error.js'
import { ordersKeys } from '../../routing/multi-master/indexes/key-index.js'
import { type BucketEntry, valueBytesOf } from '../../routing/multi-master/multi-master.js'
import { pageBytesMax } from '../../routing/request/response-limits.js'
import type { Router } from '../../routing/router.js'
import type { ListedRange } from '../../routing/strong/cluster-scans.js'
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

type Query = Static<typeof ListQuery>

const bytesOf = (text: string | undefined): Buffer | undefined =>
  text === undefined ? undefined : Buffer.from(text, 'latin1')

/** Returns the order of a listing that has no cursor yet. */
function firstOrder({ localMember }: Router, query: Query): ListOrder | 'any' {
  const { gt, gte, lt, lte, reverse, unordered, slots } = query
  if (slots !== undefined) return 'store'
  if (reverse) return 'key'
  if (unordered) return 'any'
  // A node of release 0.6.0 may get the next page, unless it would refuse the parameters anyway.
  return ordersKeys(localMember) || (gt ?? gte ?? lt ?? lte) !== undefined ? 'key' : 'store'
}

/** Collects the records of one response, and the cursor after them if more follow. */
async function pageOf(
  router: Router,
  range: ListedRange,
  limit: number,
  only: MultiMasterBucket | undefined,
): Promise<{ entries: BucketEntry[]; next?: string }> {
  const entries: BucketEntry[] = []
  let bytes = 0
  let lastOrder: ListOrder = 'key'
  for (let { after, order } = range; ;) {
    // Fetch one extra record to find out whether another page follows.
    const page = await router.list({ ...range, ...(after && { after }), order, limit: limit + 1 })
    for (const entry of page.entries) {
      if (only !== undefined && router.localMember!.buckets?.stored.of(entry.key)?.prefix !== only.prefix)
        return { entries }
      if (entries.length === limit || bytes >= pageBytesMax) {
        const head = lastOrder === 'key' || ordersKeys(router.localMember) ? encodeOrder(lastOrder) : ''
        return { entries, next: head + cursorAfter(entries.at(-1)!.key) }
      }
      entries.push(entry)
      bytes += entry.key.length + valueBytesOf(entry)
      lastOrder = page.order ?? 'key'
    }
    if (page.last === undefined) return { entries }
    after = page.last
    order = page.order
  }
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
            `Returns a page of up to \`limit\` records and about ${pageBytesMax / 2 ** 20} MiB, in bytewise key order, except in a ` +
            '`bitcask` store. A listing is not a snapshot: later pages reflect intervening writes.',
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
        const { query } = request
        const { limit = listLimitDefault, cursor, slots, reverse = false, values = true, databases = false } = query
        const type = preferredType(request.headers.accept, ['application/json', 'application/x-ndjson'])
        const [prefix, gt, gte, lt, lte] = [query.prefix, query.gt, query.gte, query.lt, query.lte].map(bytesOf)
        if (slots === undefined && query.nested !== undefined) throw refuse('"nested" requires "slots"')
        if (slots !== undefined && reverse) throw refuse('"slots" lists keys in no order, so it cannot have "reverse"')
        const only = slots === undefined ? undefined : onlyBucketOf(router, prefix ?? new Uint8Array(), query)
        const [order, position] = cursor === undefined ? [firstOrder(router, query)] : decodeOrder(cursor)
        if (order === 'key' ? slots !== undefined : reverse)
          throw refuse('"cursor" is from a listing with other parameters: pass the same ones, or omit it')
        const after =
          position === undefined
            ? undefined
            : await keyOfCursor(position, (long, visit) =>
                router.visit({ prefix: long, order: 'any', limit: listLimitDefault }, visit),
              )
        const bounds = keysWithin(scanRange({ prefix, gt, gte, lt, lte }))
        const range = bounds && {
          // A Bitcask store can narrow its scan only by a prefix.
          ...(prefix && { prefix }),
          gte: bounds.lower,
          lt: bounds.upper,
          ...(after && { after }),
          ...(slots !== undefined && { partitions: partitionsIn(slots, router) }),
          order,
          reverse,
          database: databases ? undefined : 0,
          bytesMax: pageBytesMax,
          keysOnly: !values,
        }
        const { entries: stored, next } =
          range === undefined ? { entries: [] } : await pageOf(router, range, limit, only)
        reply.header('vary', 'accept')
        const entries = allByClock(router.store.clock.steps, stored)
        if (type === 'application/json') return reply.type(jsonType).send(pageJson(entries, values, { cursor: next }))
        if (next !== undefined) reply.header('caskade-cursor', next)
        return reply.type(ndjsonType).send(pageLines(entries, values))
      },
    )
  }
}
