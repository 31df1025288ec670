import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { decodePathKey } from '../keyspace/percent-bytes.js'
import { bytesType, type KvContext } from './kv-context.js'
import {
  ConditionHeaders,
  DeleteBody,
  DeleteQuery,
  DeleteResponse,
  KeyParams,
  PutBody,
  PutQuery,
  PutResponse,
  ReadQuery,
  RecordResponse,
  RecordWriteHeaders,
  responseSchemas,
} from './kv-schema.js'
import { deleteRecord, getRecord, putRecord } from './record-handlers.js'
import { recordRoute } from './request-headers.js'

const octets = { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } }

const ETag = { type: 'string', description: 'The version in double quotes. That of a value in bytes begins with 0.' }
const timeHeaders = Object.fromEntries(
  ['caskade-expires-at', 'caskade-timestamp'].map((name) => [
    name,
    { type: 'integer', description: 'With a value in bytes: in milliseconds since the epoch.' },
  ]),
)

/** Registers `GET`, `PUT` and `DELETE` for `/api/v1/kv/{key}`. */
export function recordRoutes(context: KvContext): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      recordRoute,
      {
        schema: {
          summary: 'Read one record',
          description:
            `As JSON, or only its value with "Accept: ${bytesType}". The entity tag is the version. ` +
            'A key with siblings has the status 300, and is always JSON.',
          params: KeyParams,
          headers: ConditionHeaders,
          querystring: ReadQuery,
          response: responseSchemas(RecordResponse, [400, 404, 406, 412, 503], {
            200: {
              description: 'The record',
              headers: { ETag, ...timeHeaders },
              content: { 'application/json': { schema: RecordResponse }, ...octets },
            },
            300: RecordResponse,
            304: { description: 'If-None-Match names the version', type: 'null', headers: { ETag } },
          }),
        },
      },
      async ({ params, query }, reply) =>
        reply.send((await getRecord(context, decodePathKey(params.key), query, reply)) as never),
    )

    app.put(
      recordRoute,
      {
        schema: {
          summary: 'Write one record',
          description:
            'Conditions in the body, or as If-Match and If-None-Match, are checked atomically with the write.',
          params: KeyParams,
          headers: RecordWriteHeaders,
          querystring: PutQuery,
          body: { content: { 'application/json': { schema: PutBody }, ...octets } },
          response: responseSchemas({ ...PutResponse, headers: { ETag } }, [400, 408, 409, 412, 413, 415, 503, 507]),
        },
      },
      async ({ params, query, body }, reply) =>
        reply.send(
          (await putRecord(context, decodePathKey(params.key), query, body as Buffer | undefined, reply)) as never,
        ),
    )

    app.delete(
      recordRoute,
      {
        schema: {
          summary: 'Delete one record',
          description:
            'Takes the conditions and the context of a PUT. Without a condition, it succeeds if there is no such record.',
          params: KeyParams,
          headers: RecordWriteHeaders,
          querystring: DeleteQuery,
          body: { content: { 'application/json': { schema: DeleteBody } } },
          response: responseSchemas(DeleteResponse, [400, 408, 409, 412, 413, 415, 503, 507]),
        },
      },
      async ({ params, query, body }, reply) =>
        reply.send(
          (await deleteRecord(context, decodePathKey(params.key), query, body as Buffer | undefined, reply)) as never,
        ),
    )
  }
}
