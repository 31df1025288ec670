import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { decodePathKey } from '../../keyspace/percent-bytes.js'
import type { Quorum } from '../../routing/multi-master-route.js'
import { resultFrom } from '../../routing/request/result-sink.js'
import { recordRoute } from '../input/request-headers.js'
import { bytesType, type KvContext, type ResponseBody } from '../kv-context.js'
import {
  ConditionHeaders,
  DeleteBody,
  DeleteQuery,
  DeleteResponse,
  ErrorBody,
  KeyParams,
  PutBody,
  PutQuery,
  PutResponse,
  ReadQuery,
  RecordResponse,
} from '../kv-schema.js'
import { jsonBody, jsonResult, RawBytes, type RouteResponse } from '../open-api/route-schema.js'
import { deleteRecord, getRecord, putRecord } from './record-handlers.js'

const responseHeaders = ['caskade-session', 'caskade-context', 'caskade-epoch'] as const
const conditionFailed: RouteResponse = {
  ...jsonResult('A condition failed. `version` is the current version.', ErrorBody),
  headers: ['ETag'],
}
const writeErrors = {
  409: 'The key has too many siblings, or the request needs a finished upgrade of the cluster.',
  412: conditionFailed,
}

/** Registers `GET`, `PUT` and `DELETE` for `/api/v1/kv/{key}`. */
export function recordRoutes(context: KvContext): FastifyPluginAsyncTypebox {
  const served =
    (handler: typeof putRecord) =>
    async ({ params, query, body }: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
      const key = decodePathKey((params as { key: string }).key)
      const outcome = resultFrom<ResponseBody | Promise<ResponseBody>>((sink) =>
        handler(context, key, query as Quorum, body as Buffer | undefined, {
          ...sink,
          request: reply.request,
          code: (status) => reply.code(status),
          header: (name, value) => reply.header(name, value),
        }),
      )
      return reply.send(await outcome)
    }

  return async (app) => {
    app.get(
      recordRoute,
      {
        schema: {
          operationId: 'getRecord',
          tag: 'Records',
          summary: 'Read a record',
          description: `Returns the record as JSON, or only its raw value with \`Accept: ${bytesType}\`.`,
          params: KeyParams,
          headers: ConditionHeaders,
          querystring: ReadQuery,
          responseHeaders,
          responses: {
            200: {
              description: 'The record, or its raw value.',
              headers: ['ETag', 'caskade-timestamp', 'caskade-expires-at'],
              content: { 'application/json': RecordResponse, [bytesType]: RawBytes },
            },
            300: {
              ...jsonResult(
                'The multi-master key has several values, which are in `siblings`. The body is always JSON.',
                RecordResponse,
              ),
              headers: ['ETag'],
            },
            304: { description: 'The version of the record matches `If-None-Match`.', headers: ['ETag'] },
            404: 'The key does not exist.',
            406: 'No available media type matches `Accept`. A collection has no raw value.',
            412: conditionFailed,
          },
        },
      },
      served(getRecord),
    )

    app.put(
      recordRoute,
      {
        schema: {
          operationId: 'putRecord',
          tag: 'Records',
          summary: 'Write a record',
          description:
            'Creates or replaces the record. Conditions in the body and in the headers are checked atomically with the write.',
          params: KeyParams,
          headers: ConditionHeaders,
          querystring: PutQuery,
          requestBody: { 'application/json': PutBody, [bytesType]: RawBytes },
          responseHeaders,
          responses: {
            200: { ...jsonResult('The record was written.', PutResponse), headers: ['ETag'] },
            ...writeErrors,
          },
        },
      },
      served(putRecord),
    )

    app.delete(
      recordRoute,
      {
        schema: {
          operationId: 'deleteRecord',
          tag: 'Records',
          summary: 'Delete a record',
          description: 'Without a condition, it succeeds even if the key does not exist.',
          params: KeyParams,
          headers: ConditionHeaders,
          querystring: DeleteQuery,
          requestBody: jsonBody(DeleteBody),
          isBodyOptional: true,
          responseHeaders,
          responses: { 200: jsonResult('The record was deleted, or did not exist.', DeleteResponse), ...writeErrors },
        },
      },
      served(deleteRecord),
    )
  }
}
