import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { decodePathKey } from '../../keyspace/percent-bytes.js'
import { RequestError } from '../../keyspace/request-error.js'
import { describePermissions } from '../../redis/users/rules.js'
import type { User } from '../../redis/users/user.js'
import type { Users } from '../../redis/users/users.js'
import { Type } from '../../schema-type.js'
import { readJsonBody } from '../input/json-body.js'
import { jsonType } from '../kv-context.js'
import { NoQuery, optionalText } from '../kv-schema.js'
import { jsonBody, jsonResult, SuccessResult } from '../open-api/route-schema.js'

const path = '/api/v1/users/:user'
const params = Type.Object({ user: Type.String({ description: 'The name of the user.' }) })

const UserBody = Type.Object(
  {
    rules: Type.String({
      description: 'Rules as for the Redis command `ACL SETUSER`, separated by spaces: `~app:* +@read +@write`.',
    }),
    password: optionalText('A password that replaces all existing ones. If omitted, they are kept.'),
  },
  { additionalProperties: false, title: 'UserSettings' },
)

const UserResponse = Type.Object(
  {
    name: Type.String(),
    isOn: Type.Boolean({ description: 'Whether the user is enabled.' }),
    passwords: Type.Integer({ description: 'The number of passwords that the user has.' }),
    takesAnyPassword: Type.Boolean({ description: 'Whether the user can log in with any password.' }),
    rules: Type.String({ description: 'The permissions of the user, as ACL rules.' }),
  },
  { title: 'User' },
)
const UserList = Type.Object({ users: Type.Array(UserResponse) }, { title: 'UserList' })

const noSuchUser = 'The user does not exist.'
const needsUpgrade = 'The request needs a finished upgrade of the cluster.'

const nameIn = (request: { params: { user: string } }) => decodePathKey(request.params.user).toString('latin1')
const notFound = () => new RequestError('CASKADE_NOT_FOUND', 'there is no user with this name')

function asBadRequest(error: unknown): never {
  if (!(error instanceof RangeError)) throw error
  throw new RequestError('CASKADE_BAD_REQUEST', Buffer.from(error.message, 'latin1').toString())
}

/** Registers the routes under `/api/v1/users`. */
export function userRoutes(users: Users): FastifyPluginAsyncTypebox {
  function describeUser(user: User | undefined) {
    if (user === undefined) throw notFound()
    const { name, isOn, passwords } = user.stored
    return {
      name,
      isOn,
      passwords: user === users.default ? Number(users.hasPassword) : passwords.length,
      takesAnyPassword: users.takesAnyPassword(user),
      rules: Buffer.from(describePermissions(user.stored), 'latin1').toString(),
    }
  }

  return async (app) => {
    const itemSchema = { params, querystring: NoQuery }
    app.get(
      '/api/v1/users',
      {
        schema: {
          operationId: 'listUsers',
          tag: 'Users',
          summary: 'List the users',
          querystring: NoQuery,
          responses: { 200: jsonResult('All users.', UserList) },
        },
      },
      async (_request, reply) => reply.type(jsonType).send(JSON.stringify({ users: users.all.map(describeUser) })),
    )

    app.get(
      path,
      {
        schema: {
          operationId: 'getUser',
          tag: 'Users',
          summary: 'Get the permissions of a user',
          ...itemSchema,
          responses: { 200: jsonResult('The user.', UserResponse), 404: noSuchUser },
        },
      },
      async (request, reply) => reply.type(jsonType).send(JSON.stringify(describeUser(users.named(nameIn(request))))),
    )

    app.put(
      path,
      {
        schema: {
          operationId: 'putUser',
          tag: 'Users',
          summary: 'Create a user, or replace its permissions',
          description:
            'The user is enabled unless the rules include `off`. Responds once all live nodes have the change.',
          ...itemSchema,
          requestBody: jsonBody(UserBody),
          responses: { 200: jsonResult('The user after the change.', UserResponse), 409: needsUpgrade },
        },
      },
      async (request, reply) => {
        const { rules, password } = readJsonBody(request, UserBody)
        if (password === '')
          throw new RequestError(
            'CASKADE_BAD_REQUEST',
            '"password" must not be empty: omit it to keep the current passwords',
          )
        const ruleArgs = [
          ...['on', 'resetkeys', 'resetchannels', 'nocommands', 'clearselectors'],
          ...(password === undefined ? [] : ['resetpass', `>${password}`]),
          ...rules.split(/[ \t\r\n]+/).filter(Boolean),
        ].map((rule) => Buffer.from(rule).toString('latin1'))
        await users.set(request.caller!.user, nameIn(request), ruleArgs).catch(asBadRequest)
        return reply.type(jsonType).send(JSON.stringify(describeUser(users.named(nameIn(request)))))
      },
    )

    app.delete(
      path,
      {
        schema: {
          operationId: 'deleteUser',
          tag: 'Users',
          summary: 'Delete a user, and close its connections',
          ...itemSchema,
          responses: { 200: jsonResult('The user was deleted.', SuccessResult), 404: noSuchUser, 409: needsUpgrade },
        },
      },
      async (request, reply) => {
        if ((await users.delete(request.caller!.user, [nameIn(request)]).catch(asBadRequest)) === 0) throw notFound()
        return reply.type(jsonType).send('{"success":true}')
      },
    )
  }
}
