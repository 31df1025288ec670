import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { keyProblem } from '../keyspace/keys.js'
import { RequestError } from '../keyspace/request-error.js'
import { Type } from '../schema-type.js'
import { errorResponse } from './http-error.js'
import type { HttpPort } from './http-port.js'
import { type KvContext, ndjsonType } from './kv-context.js'
import { DeleteQuery, responseSchemas } from './kv-schema.js'
import type { OnFailure } from './response-rules.js'

const route = '/api/v1/kv/batch/clear'
const progressEveryMs = 500

const ClearQuery = Type.Object(
  {
    prefix: Type.String({ minLength: 1, description: 'The bytes that the keys start with, percent-encoded.' }),
    dryRun: Type.Optional(Type.Boolean({ description: 'true: only counts the keys. Default false.' })),
    ...DeleteQuery.properties,
  },
  { additionalProperties: false },
)

const ClearLine = Type.Object({
  deleted: Type.Integer({ description: 'Number of keys so far.' }),
  isDone: Type.Boolean({ description: 'Only the last line of a successful answer has true.' }),
  error: Type.Optional(Type.Object({ code: Type.String(), message: Type.String() })),
})

/** Registers `POST /api/v1/kv/batch/clear`, which deletes or counts the keys with a prefix in database 0. */
export function clearRoute(
  { router, onFailure }: KvContext & { onFailure: OnFailure },
  port: HttpPort,
): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      route,
      {
        schema: {
          summary: 'Delete all keys with a prefix',
          description:
            'The answer has a line of progress twice a second. Its last line has "isDone": true, or an error. ' +
            'If the client closes the connection, the work stops.',
          querystring: ClearQuery,
          response: responseSchemas(ClearLine, [400, 503]),
        },
      },
      async (request, reply) => {
        const { prefix: text, dryRun = false, ...quorum } = request.query
        if (!text) throw new RequestError('CASKADE_BAD_REQUEST', 'give a prefix that is not empty: ?prefix=…')
        const prefix = Buffer.from(text, 'latin1')
        const problem = keyProblem(0, prefix, 0, prefix.length)
        if (problem !== undefined) throw new RequestError('CASKADE_INVALID_KEY', problem)
        const response = reply.raw
        let deleted = 0
        const write = (end?: object) => {
          if (!response.headersSent)
            reply.hijack().raw.writeHead(200, { 'content-type': ndjsonType, 'x-accel-buffering': 'no' })
          response.write(`${JSON.stringify({ deleted, isDone: false, ...end })}\n`)
        }
        const report = () => {
          if (!response.writableNeedDrain) write()
          cancelTimer = router.runtime.after(progressEveryMs, report)
        }
        let cancelTimer = router.runtime.after(progressEveryMs, report)
        const watcher = {
          isWanted: () => !response.destroyed && !port.isClosing,
          onProgress: (count: number) => (deleted += count),
        }
        try {
          await (dryRun ? router.count({ database: 0, prefix }, watcher) : router.deletePrefix(prefix, quorum, watcher))
          write({ isDone: true })
        } catch (error) {
          if (!response.headersSent && deleted === 0) throw error
          const { status, code, message } = errorResponse(error)
          if (status === 500) onFailure(error, code, { method: 'POST', route })
          write({ error: { code, message } })
        } finally {
          cancelTimer()
        }
        response.end()
      },
    )
  }
}
