import type { RequestHead } from './request-head.js'

/*
 * An EventSource gives up for good on any status but 200, and connects again if a stream ends. So a failure that may pass
 * is answered with a stream that ends at once.
 */

export const eventsType = 'text/event-stream'

const streamPaths = /^\/(api\/v1\/changes|page\/events)(\?|$)/

/** An EventSource sends both headers. Other readers of the streams get the status of a failure. */
export const isEventSource = ({ url = '', headers }: RequestHead): boolean =>
  headers.accept === eventsType && headers['cache-control'] === 'no-cache' && streamPaths.test(url)

/** The error is a comment. There is no empty line: that would end an event without an id, and may clear Last-Event-ID. */
export const retryStream = (errorJson: string): string => `retry: 1000\n: ${errorJson}\n`
