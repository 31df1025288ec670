import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter'
import { createAdapter as createStreamsAdapter } from '@socket.io/redis-streams-adapter'
import { buildSchema, type ExecutionResult, graphql, parse, subscribe } from 'graphql'
import { RedisPubSub } from 'graphql-redis-subscriptions'
import { Redis } from 'ioredis'
import { createClient } from 'redis'
import { Server } from 'socket.io'
import { io } from 'socket.io-client'
import { onTestFinished } from 'vitest'

/** One instance of a chat application, with one user. What a user says goes to the users of all instances. */
export interface Chat {
  readonly heard: string[]
  say(text: string): Promise<unknown>
  /** Asks all instances. */
  countUsers?(): Promise<number>
}

async function socketIoChat(
  adapter: ReturnType<typeof createAdapter | typeof createShardedAdapter | typeof createStreamsAdapter>,
): Promise<Chat> {
  const http = createServer().listen(0, '127.0.0.1')
  const server = new Server(http, { adapter })
  server.on('connection', (socket) => {
    void socket.join('room')
    socket.on('say', (text: string, done: () => void) => {
      server.to('empty room').emit('said', 'not for this user')
      server.to('room').emit('said', text)
      done()
    })
  })
  await once(http, 'listening')
  const user = io(`http://127.0.0.1:${(http.address() as AddressInfo).port}`, { transports: ['websocket'] })
  onTestFinished(async () => {
    user.close()
    await server.close()
  })
  const heard: string[] = []
  user.on('said', (text: string) => heard.push(text))
  return {
    heard,
    say: (text) => user.emitWithAck('say', text),
    countUsers: async () => (await server.in('room').fetchSockets()).length,
  }
}

/** A client tells of each failed attempt to connect again. */
const ignore = () => {}

function ioredis(port: number): Redis {
  const client = new Redis({ port, host: '127.0.0.1', db: 5, maxRetriesPerRequest: null }).on('error', ignore)
  onTestFinished(async () => void (await client.quit()))
  return client
}

async function nodeRedis(port: number) {
  const client = createClient({ url: `redis://127.0.0.1:${port}/5` }).on('error', ignore)
  onTestFinished(() => client.close())
  return client.connect()
}

const schema = buildSchema(
  'type Query { up: Boolean } type Mutation { say(text: String!): Boolean } type Subscription { said: String! }',
)

async function graphqlChat(port: number): Promise<Chat> {
  const pubsub = new RedisPubSub({
    connection: { port, host: '127.0.0.1', maxRetriesPerRequest: null },
    connectionListener: ignore,
  })
  onTestFinished(async () => void (await pubsub.close()))
  const rootValue = {
    say: ({ text }: { text: string }) => pubsub.publish('chat.room', { said: text }),
    said: () => pubsub.asyncIterator('chat.*', { pattern: true }),
  }
  const results = await subscribe({ schema, rootValue, document: parse('subscription { said }') })
  const heard: string[] = []
  void (async () => {
    for await (const { data } of results as AsyncIterable<ExecutionResult>) heard.push(String(data?.said))
  })()
  return { heard, say: (text) => graphql({ schema, rootValue, source: `mutation { say(text: "${text}") }` }) }
}

/** It writes each message to a stream, and does not repeat a write whose leader has died. */
export const streamChat = (port: number): Promise<Chat> =>
  socketIoChat(createStreamsAdapter(ioredis(port), { channelPrefix: 'streams' }))

/** Each starts an instance that uses the node at this port, until the end of the test. */
export const chats: Record<string, (port: number) => Promise<Chat>> = {
  "socket.io's adapter with ioredis": (port) => socketIoChat(createAdapter(ioredis(port), ioredis(port))),
  "socket.io's sharded adapter with node-redis": async (port) =>
    socketIoChat(createShardedAdapter(await nodeRedis(port), await nodeRedis(port))),
  'graphql-redis-subscriptions': graphqlChat,
}
