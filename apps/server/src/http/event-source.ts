import type { RequestHead } from './input/request-head.js'

/*
 * A browser's EventSource gives up permanently on any status other than 200, but reconnects when a stream ends.
 * Transient failures are therefore sent as a stream that ends immediately.
 */

export const eventsType = 'text/event-stream'

const streamPaths = /^\/(api\/v1\/changes|page\/events)(\?|$)/

/**
 * Whether a request for a stream comes from an EventSource, which sends both of these headers. Other clients get the
 * real status code on failure.
 */
export const isEventSource = ({ url = '', headers }: RequestHead): boolean =>
  headers.accept === eventsType && headers['cache-control'] === 'no-cache' && streamPaths.test(url)

/**
 * Returns a server-sent event stream that carries the error as a comment, and makes the client reconnect after a
 * second. The text has no blank line: a blank line would end an event without an id, which may clear the client's
 * Last-Event-ID.
 */
export const retryStream = (errorJson: string): string => `retry: 1000\n: ${errorJson}\n`
