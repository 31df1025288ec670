import { RespClient } from '@caskade/loadgen/testing'
import type { Node } from '../node.js'

const json = { 'content-type': 'application/json' }

export interface ApiResponse {
  status: number
  text: string
  headers: Response['headers']
  // biome-ignore lint/suspicious/noExplicitAny: answers are looked at member by member
  body: any
}

/** Returns helpers that send requests to a node's HTTP API. */
export function clientOf(node: Node) {
  const url = `http://127.0.0.1:${node.http.port}`
  const ask = async (
    method: string,
    path: string,
    body?: string | Uint8Array,
    headers: Record<string, string> = {},
  ): Promise<ApiResponse> => {
    const response = await fetch(`${url}${path}`, {
      method,
      headers: { ...(body === undefined ? {} : json), ...headers },
      body: body ?? null,
    })
    const text = await response.text()
    const isJson = response.headers.get('content-type')?.startsWith('application/json')
    const parsed = isJson && text !== '' ? JSON.parse(text) : undefined
    return { status: response.status, text, headers: response.headers, body: parsed }
  }
  const put = (key: string, body: string, headers?: Record<string, string>) =>
    ask('PUT', `/api/v1/kv/${key}`, body, headers)
  const get = (key: string, headers?: Record<string, string>) => ask('GET', `/api/v1/kv/${key}`, undefined, headers)
  const batch = (...keys: unknown[]) => ask('POST', '/api/v1/kv/batch', JSON.stringify({ keys }))
  const write = (...operations: unknown[]) => ask('POST', '/api/v1/kv/batch/write', JSON.stringify({ operations }))
  const transact = (operations: unknown, token?: string) =>
    ask('POST', '/api/v1/transactions', JSON.stringify({ operations, token }))
  return { node, url, ask, put, get, batch, write, transact }
}

/** Returns a successful response, and throws the error of any other, with its `code`. */
export async function succeeded(pending: Promise<ApiResponse>): Promise<ApiResponse> {
  const response = await pending
  if (response.status >= 300) throw Object.assign(new Error(response.body.error.message), response.body.error)
  return response
}

/** Sends one Redis command on a new connection, and resolves to the raw reply, as latin1 text. */
export async function redis(port: number, ...args: (string | Buffer)[]): Promise<string> {
  const client = await RespClient.connect(port)
  return client.call(...args).finally(() => client.close())
}
