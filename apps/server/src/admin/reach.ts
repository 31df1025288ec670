import { once } from 'node:events'
import { connectTo } from '@caskade/client/internal'
import { addressFrom } from '@caskade/cluster/internal'
import type { Pems } from '../config/pem-files.js'
import { tlsFailureOf } from '../tls/failure-advice.js'

export const probeTimeoutMs = 3000
const responseCharsMax = 64 * 1024

/**
 * Connects to `address` (HOST:PORT), sends `request`, and returns what it receives until the peer closes or the size
 * limit is exceeded. An empty `request` only tests the connection.
 */
export async function tcpExchange(address: string, request: string, tls?: Pems): Promise<string> {
  const socket = connectTo({ ...addressFrom(address)!, tls })
  const timer = setTimeout(() => socket.destroy(new Error(`no answer within ${probeTimeoutMs} ms`)), probeTimeoutMs)
  try {
    await once(socket, tls ? 'secureConnect' : 'connect')
    if (request === '') return ''
    socket.write(request)
    let response = ''
    for await (const chunk of socket) {
      response += chunk
      if (response.length > responseCharsMax) break
    }
    return response
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

export const failureReason = (error: NodeJS.ErrnoException): string =>
  tlsFailureOf(error) ?? error.code ?? error.message
