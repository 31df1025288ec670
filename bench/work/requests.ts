import { createHash } from 'node:crypto'
import { HttpResponseReader } from '@caskade/loadgen/testing'
import { valueBytes } from '../cluster/cluster-load.js'
import { password } from './probed-node.js'

/** Bytes that a client sends at once, and the check of their reply. */
export interface Exchange {
  readonly request: string
  /** Whether these bytes are the whole reply. Throws if the reply is wrong. */
  isAnswered(received: Buffer): boolean
}

/** Each key always has the same value, of which half compresses. */
export const valueOfKey = (key: string): string =>
  createHash('sha512')
    .update(key)
    .digest('base64url')
    .slice(0, valueBytes / 2)
    .padEnd(valueBytes, 'v')

const wrongReply = (expected: string, received: Buffer): Error =>
  new Error(`expected ${JSON.stringify(expected.slice(0, 300))}, got ${JSON.stringify(`${received}`.slice(0, 600))}`)

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`

function redisExchange(commands: readonly string[][], replies: string): Exchange {
  return {
    request: commands.map((words) => `*${words.length}\r\n${words.map(bulk).join('')}`).join(''),
    isAnswered(received) {
      if (!replies.startsWith(received.toString())) throw wrongReply(replies, received)
      return received.length === replies.length
    },
  }
}

/** `parts`: patterns that the body of the response must match, in this order. */
function httpExchange(methodAndPath: string, json: object | undefined, parts: readonly string[]): Exchange {
  const body = json === undefined ? '' : JSON.stringify(json)
  const headers = [
    'Host: 127.0.0.1',
    'User-Agent: caskade-bench',
    'Accept: application/json',
    'Connection: keep-alive',
    `Authorization: Bearer ${password}`,
    ...(json === undefined ? [] : ['Content-Type: application/json', `Content-Length: ${body.length}`]),
  ]
  return {
    request: [`${methodAndPath} HTTP/1.1`, ...headers, '', body].join('\r\n'),
    isAnswered(received) {
      const reader = new HttpResponseReader()
      if (reader.next(received, 0, received.length) < 0) return false
      const text = reader.body.toString('utf8', reader.bodyStart, reader.bodyEnd)
      if (reader.status !== 200 || !RegExp(parts.join('.*')).test(text))
        throw wrongReply(`status 200 with ${parts.join(' ')}`, received)
      return true
    },
  }
}

export const login: Exchange = redisExchange([['AUTH', password]], '+OK\r\n')

/** Writes one long value. */
export const setPadding = (key: string, bytes: number): Exchange =>
  redisExchange([['SET', key, 'p'.repeat(bytes)]], '+OK\r\n')

export const get = (keys: readonly string[]): Exchange =>
  redisExchange(
    keys.map((key) => ['GET', key]),
    keys.map((key) => bulk(valueOfKey(key))).join(''),
  )

export const set = (keys: readonly string[]): Exchange =>
  redisExchange(
    keys.map((key) => ['SET', key, valueOfKey(key)]),
    '+OK\r\n'.repeat(keys.length),
  )

/** Several keys are read as one batch. */
export function httpGet(keys: readonly string[]): Exchange {
  const values = keys.map((key) => `"value":"${valueOfKey(key)}"`)
  if (keys.length === 1) return httpExchange(`GET /api/v1/kv/${keys[0]}`, undefined, values)
  return httpExchange('POST /api/v1/kv/batch?atomic=false', { keys }, values)
}

/** Several keys are written as one batch. */
export function httpPut(keys: readonly string[]): Exchange {
  const operations = keys.map((key) => ({ key, value: valueOfKey(key) }))
  const success = '"success":true'
  if (keys.length === 1) return httpExchange(`PUT /api/v1/kv/${keys[0]}`, { value: operations[0]!.value }, [success])
  return httpExchange('POST /api/v1/kv/batch/write?atomic=false', { operations }, [
    success,
    `"count":${keys.length}\\b`,
  ])
}
