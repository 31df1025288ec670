import type { Node } from '../node.js'
import { clientOf } from './api-client.js'
import { redisClient } from './redis-client.js'

/** Node options with a cluster secret, which a cluster requires before it can have users. */
export const withOwnSecret = { clusterSecret: { secrets: ['only the nodes know this'] } }

export const basic = (name: string, password = '') => ({
  authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}`,
})

/** Opens a Redis connection that is authenticated as the given user. */
export async function loggedIn(node: { resp: { port: number } }, name: string, password = 'any') {
  const client = await redisClient(node)
  const reply = await client.last(`AUTH ${name} ${password}`)
  if (reply !== '+OK') throw new Error(reply)
  return client
}

/** Returns a function that sends HTTP requests as the given user, with JSON bodies. */
export const httpAs =
  (node: Node, name: string, password = '') =>
  (method: string, path: string, body?: unknown) =>
    clientOf(node).ask(method, path, body === undefined ? undefined : JSON.stringify(body), basic(name, password))
