// What a test can see of a node's connections from outside, and waits for instead of a time.
import { expect } from 'vitest'
import { rawExchange } from './test-node.js'

export const fastPollOptions = { timeout: 60_000, interval: 5 }

/** Asks on a new connection, which the node accepts after all earlier ones. */
const get = (httpPort: number, path: string): Promise<string> =>
  rawExchange(httpPort, `GET ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n`)

/** The value of a metric without labels. */
export async function metric(httpPort: number, name: string): Promise<number> {
  return Number((await get(httpPort, '/metrics')).match(new RegExp(`^${name} (\\S+)$`, 'm'))?.[1])
}

/** For `await pollMetric(port, name).toBe(0)`. */
export const pollMetric = (httpPort: number, name: string): ReturnType<typeof expect.poll<Promise<number>>> =>
  expect.poll(() => metric(httpPort, name), fastPollOptions)

/** Resolves when the node has begun to close its connections: it accepts no new ones then. */
export async function untilClosing(httpPort: number): Promise<void> {
  await expect.poll(() => get(httpPort, '/livez').catch(({ code }) => code), fastPollOptions).toBe('ECONNREFUSED')
}
