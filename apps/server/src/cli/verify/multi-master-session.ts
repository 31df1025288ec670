import { decodeContext } from '@caskade/cluster/internal'
import { answersNeeded, type Bucket, type Operation } from '@caskade/cluster/internal/checking'
import { contextFrom, contextHeader } from '../../routing/multi-master/context-text.js'
import type { HttpRequest, HttpResponse } from '../client/node-client.js'
import type { HttpConnections } from './http-connections.js'
import type { TargetNode } from './load.js'

/** A key within a bucket. The bucket's name is its key prefix without the trailing `/`. */
export interface BucketKey {
  readonly bucket: Bucket
  readonly key: string
}

export const fullKey = ({ bucket, key }: BucketKey): string => `${bucket.name}/${key}`

/** What one client remembers about one key. */
interface KeyState {
  /**
   * Causal context (version vector) from the last response for this key. `values` are the key's values that this
   * context has seen.
   */
  context: string | undefined
  values: readonly string[]
  /** The causal contexts that this client's next read at the `session` consistency level must reflect. */
  sessionContexts: string[]
}

interface Body {
  readonly value?: string
  readonly timestamp?: number
  readonly version?: number
  readonly siblings?: readonly { readonly value: string }[]
  readonly error?: { readonly code: string }
}

/**
 * If a causal context's timestamp is further in the future than this, a node's rejection of it is not an error. A node
 * accepts timestamps only up to 5 seconds ahead of its own clock. See docs/internals/cluster/multi-master-formats.md.
 */
const contextAheadMsMax = 4000

const methods = { get: 'GET', put: 'PUT', delete: 'DELETE' } as const

/**
 * One client of multi-master buckets. It keeps causal contexts as an application would, and records each operation's
 * outcome.
 */
export class MultiMasterSession {
  readonly #number: number
  readonly #connections: HttpConnections
  readonly #nextId: () => number
  readonly #keyStates = new Map<string, KeyState>()

  constructor(number: number, connections: HttpConnections, nextId: () => number) {
    this.#number = number
    this.#connections = connections
    this.#nextId = nextId
  }

  async run(
    node: TargetNode,
    requestedKind: Operation['kind'],
    key: BucketKey,
    level: Operation['level'],
  ): Promise<Operation> {
    const state = this.#keyStates.getOrInsertComputed(fullKey(key), () => ({
      context: undefined,
      values: [],
      sessionContexts: [],
    }))
    // If the client has no causal context for the key yet, read instead of deleting, because it would not know which
    // values it deleted.
    const kind = requestedKind === 'delete' && state.context === undefined ? 'get' : requestedKind
    const id = this.#nextId()
    const operation: Operation = {
      id,
      client: this.#number,
      kind,
      ...key,
      level,
      ...answersNeeded(key.bucket, level),
      value: kind === 'put' ? `v${id}` : '',
      seen: kind === 'get' ? [] : state.values,
      expiresAtMs: Number.POSITIVE_INFINITY,
      beganAtMs: performance.now(),
      endedAtMs: Number.POSITIVE_INFINITY,
      outcome: 'uncertain',
      code: 'no answer',
      values: [],
      timestampMs: undefined,
      contested: false,
      unanswered: false,
    }
    const response = await this.#connections.request(node, requestOf(operation, state))
    if (response !== 'uncertain') recordResponse(operation, response, state)
    return operation
  }
}

function requestOf(operation: Operation, state: KeyState): HttpRequest {
  const { kind, level, value } = operation
  const context = kind !== 'get' ? state.context : level === 'session' ? state.sessionContexts.join() : undefined
  // With w=1, even a node that is cut off from all others accepts the write.
  const quorumQuery = level === 'eventual' && kind !== 'get' ? '&w=1' : ''
  const isAhead =
    kind !== 'get' &&
    context !== undefined &&
    decodeContext(contextFrom(context)).stampMs > Date.now() + contextAheadMsMax
  return {
    ...(isAhead && { accept: [400] }),
    method: methods[kind],
    path: `/api/v1/kv/${encodeURIComponent(fullKey(operation))}?consistency=${level}${quorumQuery}`,
    headers: {
      ...(context && { [contextHeader]: context }),
      ...(kind === 'put' && { 'content-type': 'application/json' }),
    },
    ...(kind === 'put' && { body: JSON.stringify({ value }) }),
  }
}

function recordResponse(operation: Operation, { status, headers, body }: HttpResponse, state: KeyState): void {
  const { value = operation.value, timestamp, version, siblings, error }: Body = JSON.parse(body.toString())
  const isOk = status < 400 || status === 404
  operation.code = isOk ? '' : (error?.code ?? String(status))
  if (status === 500) return
  operation.endedAtMs = performance.now()
  operation.outcome = isOk ? 'ok' : 'failed'
  if (!isOk) return
  operation.timestampMs = timestamp
  if (version !== undefined) operation.version = version
  state.values = siblings?.map((sibling) => sibling.value) ?? (value === '' ? [] : [value])
  state.context = headers[contextHeader]?.toString() || undefined
  if (operation.kind === 'get') operation.values = state.values
  if (state.context === undefined) return
  if (operation.kind !== 'get') state.sessionContexts.push(state.context)
  else if (operation.level === 'session') state.sessionContexts = [state.context]
}
