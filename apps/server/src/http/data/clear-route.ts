import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { keyProblem } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import { Type } from '../../schema-type.js'
import { errorResponse } from '../http-error.js'
import { acceptedType } from '../input/accept.js'
import { jsonType, type KvContext, ndjsonType } from '../kv-context.js'
import { DeleteQuery, ErrorDetail, optionalFlag } from '../kv-schema.js'
import type { HttpPort } from '../port/http-port.js'
import type { OnFailure, ResponseRules } from '../response-rules.js'

const route = '/api/v1/kv/batch/clear'
const progressEveryMs = 500

const ClearQuery = Type.Object(
  {
    prefix: Type.String({ minLength: 1, description: 'Deletes the keys that start with these bytes.' }),
    dryRun: optionalFlag('If true, the keys are only counted. Default: false.'),
    ...DeleteQuery.properties,
  },
  { additionalProperties: false },
)

const ClearLine = Type.Object(
  {
    deleted: Type.Integer({ description: 'The number of keys that have been deleted or counted so far.' }),
    isDone: Type.Boolean({ description: 'True only at the end of a successful response.' }),
    error: Type.Optional(ErrorDetail),
  },
  { title: 'ClearProgress', description: 'The JSON response, or one line of the NDJSON response.' },
)

/**
 * The response is a stream unless `Accept` prefers JSON and has no wildcard for all types. Libraries such as axios name
 * JSON beside that wildcard by default, also in programs that read the stream.
 */
const wantsJson = (accept: string | undefined): boolean =>
  !accept?.includes('*/*') && acceptedType(accept, ['application/x-ndjson', 'application/json']) === 'application/json'

/** Registers `POST /api/v1/kv/batch/clear`, which deletes or counts the keys with a prefix in database 0. */
export function clearRoute(
  { router, onFailure }: KvContext & { onFailure: OnFailure },
  port: HttpPort,
  responseRules: ResponseRules,
): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      route,
      {
        schema: {
          operationId: 'clearPrefix',
          tag: 'Records',
          summary: 'Delete all keys with a prefix',
          description: 'The deletion stops if the client disconnects.',
          querystring: ClearQuery,
          responses: {
            200: {
              description:
                'With `Accept: application/json`, the final count. By default, an NDJSON stream with two lines of ' +
                'progress per second, whose last line has `"isDone": true` or an `error`.',
              // Some generators use only the first type.
              content: { 'application/json': ClearLine, 'application/x-ndjson': ClearLine },
            },
          },
        },
      },
      async (request, reply) => {
        const { prefix: text, dryRun = false, ...quorum } = request.query
        if (!text)
          throw new RequestError('CASKADE_BAD_REQUEST', 'query parameter "prefix" is required, and must not be empty')
        const prefix = Buffer.from(text, 'latin1')
        const problem = keyProblem(0, prefix, 0, prefix.length)
        if (problem !== undefined) throw new RequestError('CASKADE_INVALID_KEY', problem)
        const response = reply.raw
        let deleted = 0
        const watcher = {
          isWanted: () => !response.destroyed && !port.isClosing,
          onProgress: (count: number) => (deleted += count),
        }
        const run = () =>
          dryRun ? router.count({ database: 0, prefix }, watcher) : router.deletePrefix(prefix, quorum, watcher)
        if (wantsJson(request.headers.accept)) {
          // Disable the idle timeout, because nothing is sent until the end.
          request.socket.setTimeout(0)
          const body = await run().then(
            // With the line break, it is also a valid stream.
            () => `${JSON.stringify({ deleted, isDone: true })}\n`,
            (error: unknown) => responseRules.renderError(error, request.raw, route, reply, deleted),
          )
          return reply.type(jsonType).send(body)
        }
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
        try {
          await run()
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
