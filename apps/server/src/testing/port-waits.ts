// Helpers that poll the observable state of a node's connections, so that tests need not sleep for a fixed time.
import { expect } from 'vitest'
import { rawExchange } from './test-node.js'

export const fastPollOptions = { timeout: 60_000, interval: 5 }

/**
 * Sends a GET request on a new connection. The node accepts connections in order, so a response shows that it has
 * accepted all earlier ones.
 */
const get = (httpPort: number, path: string): Promise<string> =>
  rawExchange(httpPort, `GET ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n`)

/** The value of a metric without labels. */
export async function metric(httpPort: number, name: string): Promise<number> {
  return Number((await get(httpPort, '/metrics')).match(new RegExp(`^${name} (\\S+)$`, 'm'))?.[1])
}

/** Polls a metric until an assertion holds, as in `await pollMetric(port, name).toBe(0)`. */
export const pollMetric = (httpPort: number, name: string): ReturnType<typeof expect.poll<Promise<number>>> =>
  expect.poll(() => metric(httpPort, name), fastPollOptions)

/** Resolves once the node refuses new connections, which shows that it has begun to close its existing ones. */
export async function untilClosing(httpPort: number): Promise<void> {
  await expect.poll(() => get(httpPort, '/livez').catch(({ code }) => code), fastPollOptions).toBe('ECONNREFUSED')
}
