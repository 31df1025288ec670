import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { responseBytesMax } from '../../routing/request/response-limits.js'
import type { KvContext } from '../kv-context.js'
import {
  BatchBody,
  BatchReadQuery,
  BatchReadResponse,
  BatchWriteResponse,
  batchKeysMax,
  batchOperationsMax,
  NoQuery,
  Operation as OperationSchema,
  SessionHeader,
  TransactionBody,
  TransactionResponse,
  transactionKeysMax,
  WriteBody,
  WriteQuery,
} from '../kv-schema.js'
import { jsonBody, jsonResult } from '../open-api/route-schema.js'
import { readBatch, runTransaction, writeBatch } from './batch-handlers.js'

const responseHeaders = ['caskade-session'] as const

/** Registers the `POST` routes `/api/v1/kv/batch` (reads), `/api/v1/kv/batch/write` and `/api/v1/transactions`. */
export function batchRoutes(context: KvContext): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/kv/batch',
      {
        schema: {
          operationId: 'batchGetRecords',
          tag: 'Records',
          summary: 'Read several records',
          description:
            `Reads up to ${batchKeysMax} keys and ${responseBytesMax / 2 ** 20} MiB of values. Strong keys are read ` +
            'atomically, unless `atomic` is false. The method `BATCH_GET` is an alias, which many proxies reject.',
          headers: SessionHeader,
          querystring: BatchReadQuery,
          requestBody: jsonBody(BatchBody),
          responseHeaders,
          responses: { 200: jsonResult('One item for each key.', BatchReadResponse) },
        },
      },
      (request, reply) => readBatch(context, request.query, request.body as Buffer | undefined, reply),
    )

    app.post(
      '/api/v1/kv/batch/write',
      {
        schema: {
          operationId: 'batchWriteRecords',
          tag: 'Records',
          summary: 'Write or delete several records',
          description:
            `Applies up to ${batchOperationsMax} operations in order, and atomically unless \`atomic\` is false. Conditions see ` +
            'the state before the batch. An NDJSON body has one operation per line, like an export.',
          headers: SessionHeader,
          querystring: WriteQuery,
          requestBody: { 'application/json': WriteBody, 'application/x-ndjson': OperationSchema },
          responseHeaders,
          responses: {
            200: jsonResult('All operations were applied.', BatchWriteResponse),
            409: 'A key has too many siblings, or the request needs a finished upgrade of the cluster.',
            412: 'The conditions in `failed` do not hold. An atomic batch has written nothing.',
          },
        },
      },
      (request, reply) => writeBatch(context, request.query, request.body as Buffer | undefined, reply),
    )

    app.post(
      '/api/v1/transactions',
      {
        schema: {
          operationId: 'runTransaction',
          tag: 'Records',
          summary: 'Read and write several records in a transaction',
          description:
            `Runs up to ${transactionKeysMax} operations on different strong keys. The transaction is atomic and strictly ` +
            'serializable, and its reads return the state before it.',
          headers: SessionHeader,
          querystring: NoQuery,
          requestBody: jsonBody(TransactionBody),
          responseHeaders,
          responses: {
            200: jsonResult(
              'The transaction was committed. `items` has the results of its `get` operations.',
              TransactionResponse,
            ),
            409: 'The token was already used for a different transaction.',
            412: 'The conditions in `failed` do not hold. Nothing was written.',
          },
        },
      },
      (request, reply) => runTransaction(context, request.query, request.body as Buffer | undefined, reply),
    )
  }
}
