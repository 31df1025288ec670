import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { decodePathKey } from '../keyspace/percent-bytes.js'
import { RequestError } from '../keyspace/request-error.js'
import { describePermissions } from '../redis/users/rules.js'
import type { User } from '../redis/users/user.js'
import type { Users } from '../redis/users/users.js'
import { Type } from '../schema-type.js'
import { jsonBody, readJsonBody } from './json-body.js'
import { jsonType } from './kv-context.js'
import { NoQuery, responseSchemas } from './kv-schema.js'

const path = '/api/v1/users/:user'
const params = Type.Object({ user: Type.String({ description: 'The name, percent-encoded.' }) })

const UserBody = Type.Object(
  {
    rules: Type.String({ description: 'As for ACL SETUSER, with blanks between them: "~app:* +@read +@write".' }),
    password: Type.Optional(Type.String({ description: 'It replaces all others. Absent: they stay.' })),
  },
  { additionalProperties: false },
)

const UserResponse = Type.Object({
  name: Type.String(),
  isOn: Type.Boolean(),
  passwords: Type.Integer({ description: 'How many it has.' }),
  takesAnyPassword: Type.Boolean(),
  rules: Type.String({ description: 'Its rights.' }),
})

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
          summary: 'List the users',
          querystring: NoQuery,
          response: responseSchemas(Type.Object({ users: Type.Array(UserResponse) }), [400]),
        },
      },
      async (_request, reply) => reply.type(jsonType).send(JSON.stringify({ users: users.all.map(describeUser) })),
    )

    app.get(
      path,
      {
        schema: { ...itemSchema, summary: 'The rights of a user', response: responseSchemas(UserResponse, [400, 404]) },
      },
      async (request, reply) => reply.type(jsonType).send(JSON.stringify(describeUser(users.named(nameIn(request))))),
    )

    app.put(
      path,
      {
        schema: {
          ...itemSchema,
          summary: 'Create a user, or replace its rights',
          description: 'The user is on, unless the rules have "off". Answers when all living nodes have the change.',
          body: jsonBody(UserBody),
          response: responseSchemas(UserResponse, [400, 409, 415, 500, 503]),
        },
      },
      async (request, reply) => {
        const { rules, password } = readJsonBody(request, UserBody)
        if (password === '') throw new RequestError('CASKADE_BAD_REQUEST', 'the password is empty')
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
          ...itemSchema,
          summary: 'Delete a user, and close its connections',
          response: responseSchemas(Type.Object({ success: Type.Literal(true) }), [400, 404, 409, 500, 503]),
        },
      },
      async (request, reply) => {
        if ((await users.delete(request.caller!.user, [nameIn(request)]).catch(asBadRequest)) === 0) throw notFound()
        return reply.type(jsonType).send('{"success":true}')
      },
    )
  }
}
