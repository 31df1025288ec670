import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { Backups } from '../../backup/backups.js'
import { RequestError } from '../../keyspace/request-error.js'
import { Type } from '../../schema-type.js'
import { readJsonBody } from '../input/json-body.js'
import { jsonType } from '../kv-context.js'
import { NoQuery, optionalText } from '../kv-schema.js'
import { jsonBody, jsonResult } from '../open-api/route-schema.js'

const CheckpointBody = Type.Object(
  {
    name: optionalText(
      'The name of the backup: up to 100 letters, digits, `.`, `_` and `-`. Default: the current time.',
    ),
    keep: Type.Optional(
      Type.Integer({
        minimum: 1,
        description: 'The number of backups with default names to keep. Older ones are removed. Default: all are kept.',
      }),
    ),
  },
  { additionalProperties: false, title: 'BackupRequest' },
)

const CheckpointResponse = Type.Object(
  {
    name: Type.String(),
    path: Type.String({ description: "The directory of the backup on the node's machine." }),
    removed: Type.Array(Type.String(), { description: 'The names of the old backups that were removed.' }),
  },
  { title: 'Backup' },
)

/** Registers `POST /api/v1/checkpoint`, which creates a backup. */
export function checkpointRoute(backups: Backups): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/checkpoint',
      {
        schema: {
          operationId: 'createBackup',
          tag: 'Storage',
          summary: "Create a backup in the node's backup directory",
          description:
            'Responds once the backup is complete and durable. It contains every write that any node acknowledged before the ' +
            'request. If the client disconnects earlier, the backup is discarded.',
          querystring: NoQuery,
          requestBody: jsonBody(CheckpointBody),
          responses: {
            200: jsonResult('The backup is complete.', CheckpointResponse),
            409: 'The name is taken, or another backup is running.',
          },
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
