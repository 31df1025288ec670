import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { Backups } from '../backup/backups.js'
import { RequestError } from '../keyspace/request-error.js'
import { Type } from '../schema-type.js'
import { jsonBody, readJsonBody } from './json-body.js'
import { jsonType } from './kv-context.js'
import { NoQuery, responseSchemas } from './kv-schema.js'

const CheckpointBody = Type.Object(
  {
    name: Type.Optional(
      Type.String({ description: 'Up to 100 letters, digits, ".", "_" and "-"; no path. Default: the date.' }),
    ),
    keep: Type.Optional(
      Type.Integer({
        minimum: 1,
        description: 'Afterwards, remove the oldest backups with a dated name beyond so many. Default: they all stay.',
      }),
    ),
  },
  { additionalProperties: false },
)

const CheckpointResponse = Type.Object({
  name: Type.String(),
  path: Type.String({ description: 'On the machine of the node.' }),
  removed: Type.Array(Type.String(), { description: 'Names of old backups that were removed.' }),
  omittedBuckets: Type.Optional(
    Type.Array(Type.String(), {
      description: 'Only from earlier releases, whose backups lack the multi-master buckets: their prefixes.',
    }),
  ),
})

/** Registers `POST /api/v1/checkpoint`, which creates a backup. */
export function checkpointRoute(backups: Backups): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/checkpoint',
      {
        schema: {
          summary: 'Make a backup in the backup directory of the node',
          description:
            'Answers when the backup is complete and durable. It has every write that was acknowledged ' +
            'before the request, also to other nodes of the cluster. If the client closes the connection, the backup is given up and nothing ' +
            'of it is left.',
          querystring: NoQuery,
          body: jsonBody(CheckpointBody),
          response: responseSchemas(CheckpointResponse, [400, 409, 415, 503, 507]),
        },
      },
      async (request, reply) => {
        const options = readJsonBody(request, CheckpointBody)
        const disconnected = new AbortController()
        reply.raw.once('close', () =>
          disconnected.abort(
            new RequestError('CASKADE_BAD_REQUEST', 'the client closed the connection before the backup was complete'),
          ),
        )
        // Disable the idle timeout. If the backup has to copy files, the connection can stay idle for longer than that.
        request.socket.setTimeout(0)
        const backup = await backups.make({ ...options, signal: disconnected.signal })
        return reply.type(jsonType).send(JSON.stringify(backup))
      },
    )
  }
}
