/* The tags, response headers and error responses that the operations of the OpenAPI document share. */

export const tags = {
  Records: 'Read and write records: one at a time, in batches, or in transactions.',
  Indexes: 'Secondary indexes, which find records by the fields of their JSON values.',
  Changes: 'The history of recent writes, and the change stream that reads it.',
  Buckets: 'Key prefixes with their own replication and expiry settings.',
  Users: 'Users and their permissions, which apply to all ports.',
  Node: 'The health, status and metrics of the node that receives the request.',
  Cluster: 'Membership, replication, rebalancing and upgrades.',
  Storage: 'Backups, disk usage, compaction and scrubs.',
} as const
export type Tag = keyof typeof tags

const text = (description: string) => ({ description, schema: { type: 'string' } })
const integer = (description: string) => ({ description, schema: { type: 'integer', format: 'int64' } })

export const responseHeaders = {
  ETag: text('The version of the record, in double quotes. For a raw value, it has a leading 0.'),
  'caskade-session': text(
    'The session token. Send it with the next request to read with `consistency=session`. Only in a cluster.',
  ),
  'caskade-context': text(
    'The causal context of a multi-master key. A write that includes it replaces the values that it covers.',
  ),
  'caskade-epoch': integer(
    "The `epoch` of the node's slot map. If it exceeds that of the client's map, leaders may have changed. Only in a cluster.",
  ),
  'caskade-timestamp': integer('The time of the last write, in Unix milliseconds. Only for a raw value.'),
  'caskade-expires-at': integer('When the record expires, in Unix milliseconds. Only for a raw value.'),
  'caskade-cursor': text('The `cursor` for the next page of an NDJSON response. Absent on the last page.'),
  'Retry-After': integer('The number of seconds to wait before a retry.'),
  'WWW-Authenticate': text('The accepted authentication schemes.'),
  'Accept-Encoding': text('`identity`, if the request had a `Content-Encoding`.'),
} as const
export type ResponseHeader = keyof typeof responseHeaders

export interface SharedError {
  /** The name in `components.responses`. */
  readonly name: string
  readonly description: string
  readonly headers?: readonly ResponseHeader[]
  /** Restricts the error to operations that change something, take a body, or offer several media types. */
  readonly onlyIf?: 'isMutation' | 'hasBody' | 'negotiates'
}

/**
 * By status. A route's own response with the same status takes precedence. There is no `default` response, because
 * generated TypeScript could then no longer infer a body's type from the status.
 */
export const sharedErrors: Readonly<Record<number, SharedError>> = {
  400: { name: 'BadRequest', description: 'A parameter, a header or the body is invalid or unsupported.' },
  401: {
    name: 'Unauthorized',
    description: 'The credentials are missing or wrong, or the user is disabled.',
    headers: ['WWW-Authenticate'],
  },
  403: {
    name: 'Forbidden',
    description: 'The user lacks a permission, or the node does not accept the `Host` or `Origin` of the request.',
  },
  406: { name: 'NotAcceptable', description: 'No available media type matches `Accept`.', onlyIf: 'negotiates' },
  408: {
    name: 'RequestTimeout',
    description: 'The request arrived too slowly, or after its `caskade-deadline`. Nothing was changed.',
    onlyIf: 'isMutation',
  },
  413: {
    name: 'ContentTooLarge',
    description: 'The body, a value or the response exceeds its size limit.',
    onlyIf: 'hasBody',
  },
  415: {
    name: 'UnsupportedMediaType',
    description: 'The media type, charset or encoding of the body is not supported.',
    headers: ['Accept-Encoding'],
    onlyIf: 'hasBody',
  },
  500: {
    name: 'ServerError',
    description:
      'The node has failed to serve the request. With the code `CASKADE_UNCERTAIN`, a write may have been applied, or may be applied later.',
  },
  503: {
    name: 'Unavailable',
    description:
      'There is no leader or quorum, or the node is overloaded, read-only, starting or stopping. Retry, if possible on another node.',
    headers: ['Retry-After'],
  },
  507: { name: 'DiskFull', description: 'The disk is full. Reads still work.', onlyIf: 'isMutation' },
}
