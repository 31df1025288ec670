import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { transactionKeysMax } from '../routing/partitions.js'
import { responseBytesMax } from '../routing/response-limits.js'
import { readBatch, runTransaction, writeBatch } from './batch-handlers.js'
import type { KvContext } from './kv-context.js'
import {
  BatchBody,
  BatchReadQuery,
  BatchReadResponse,
  BatchWriteResponse,
  batchKeysMax,
  batchOperationsMax,
  NoQuery,
  Operation as OperationSchema,
  responseSchemas,
  SessionHeader,
  TransactionBody,
  TransactionResponse,
  WriteBody,
  WriteHeaders,
  WriteQuery,
} from './kv-schema.js'

/** Registers the `POST` routes `/api/v1/kv/batch` (reads), `/api/v1/kv/batch/write` and `/api/v1/transactions`. */
export function batchRoutes(context: KvContext): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/kv/batch',
      {
        schema: {
          summary: 'Read many records',
          description: `Up to ${batchKeysMax} keys, and ${responseBytesMax} bytes of values. In a cluster, up to ${transactionKeysMax} keys are read in a transaction, unless atomic is false. The method BATCH_GET is an alias, but POST passes all proxies.`,
          headers: SessionHeader,
          querystring: BatchReadQuery,
          body: { content: { 'application/json': { schema: BatchBody } } },
          response: responseSchemas(BatchReadResponse, [400, 413, 415, 503]),
        },
      },
      (request, reply) => readBatch(context, request.query, request.body as Buffer | undefined, reply),
    )

    app.post(
      '/api/v1/kv/batch/write',
      {
        schema: {
          summary: 'Write many records, all or nothing',
          description:
            `Up to ${batchOperationsMax} operations, applied in order. Conditions are checked against the ` +
            'state before the batch. With application/x-ndjson the body has one operation per line, as ' +
            'exports do. The answer has the version of the last write. A batch that arrives after the time in ' +
            'the header caskade-deadline (milliseconds since the epoch) is refused.',
          headers: WriteHeaders,
          querystring: WriteQuery,
          body: {
            content: { 'application/json': { schema: WriteBody }, 'application/x-ndjson': { schema: OperationSchema } },
          },
          response: responseSchemas(BatchWriteResponse, [400, 408, 409, 412, 413, 415, 503, 507]),
        },
      },
      (request, reply) => writeBatch(context, request.query, request.body as Buffer | undefined, reply),
    )

    app.post(
      '/api/v1/transactions',
      {
        schema: {
          summary: 'Read and write several records at once',
          description:
            `Up to ${transactionKeysMax} operations, each with another key. All are done, or none if a condition does not ` +
            'hold. Nobody sees a part of them. Reads see the records as they were before.',
          headers: WriteHeaders,
          querystring: NoQuery,
          body: { content: { 'application/json': { schema: TransactionBody } } },
          response: responseSchemas(TransactionResponse, [400, 408, 409, 412, 413, 415, 503, 507]),
        },
      },
      (request, reply) => runTransaction(context, request.query, request.body as Buffer | undefined, reply),
    )
  }
}
