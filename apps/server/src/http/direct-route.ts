import { Buffer } from 'node:buffer'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { performance } from 'node:perf_hooks'
import { percentDecode } from '../keyspace/percent-bytes.js'
import type { Quorum } from '../routing/multi-master-route.js'
import type { AnswerRules } from './answer-rules.js'
import type { BodyReader, BodyType } from './body-reader.js'
import type { Caller } from './caller.js'
import type { KvContext, Reply } from './kv-context.js'
import { PutQuery, ReadQuery } from './kv-schema.js'
import type { Logins } from './logins.js'
import { queryValidator } from './query-validator.js'
import { getRecord, putRecord } from './record-answers.js'
import { type RequestChecks, recordRoute } from './request-checks.js'

const keyStart = recordRoute.indexOf(':')
const pathStart = recordRoute.slice(0, keyStart)
const queries = { GET: queryValidator(ReadQuery), PUT: queryValidator(PutQuery) }
const none = {}

/** As clients usually write `Content-Type`. Fastify parses the other spellings. */
const bodyTypes = new Map<string | undefined, BodyType>([
  ['application/json', 'application/json'],
  ['application/json; charset=utf-8', 'application/json'],
  ['application/json;charset=UTF-8', 'application/json'],
  ['application/json; charset=UTF-8', 'application/json'],
  ['application/octet-stream', 'application/octet-stream'],
])

class DirectReply implements Reply {
  readonly request: Reply['request']
  status = 200
  /** Names and values in turn. */
  readonly headers: (string | number)[] = []

  constructor({ headers }: IncomingMessage, caller: Caller) {
    this.request = { headers, caller }
  }

  code(status: number): void {
    this.status = status
  }

  header(name: string, value: string | number): void {
    const { headers } = this
    let at = 0
    while (at < headers.length && headers[at] !== name) at += 2
    headers[at] = name
    headers[at + 1] = value
  }
}

/**
 * Answers the usual GET and PUT of one key without Fastify, which would take longer than all the rest. It has no rule of its
 * own: checks, handlers and answers are those of Fastify's route. What is unusual, or fails a check, is left to Fastify.
 */
export class DirectRoute {
  readonly #context: KvContext
  readonly #checks: RequestChecks
  readonly #logins: Logins
  readonly #bodies: BodyReader
  readonly #answers: AnswerRules
  #turn: Promise<void> | undefined

  constructor(context: KvContext, checks: RequestChecks, logins: Logins, bodies: BodyReader, answers: AnswerRules) {
    this.#context = context
    this.#checks = checks
    this.#logins = logins
    this.#bodies = bodies
    this.#answers = answers
  }

  /** False: nothing has happened, and the request is for Fastify. */
  takes(request: IncomingMessage, response: ServerResponse): boolean {
    const { method, url = '' } = request
    if ((method !== 'GET' && method !== 'PUT') || !url.startsWith(pathStart)) return false
    const { headers } = request
    if (headers['transfer-encoding'] !== undefined || headers.expect !== undefined) return false
    const length = headers['content-length']
    const type = method === 'PUT' ? bodyTypes.get(headers['content-type']) : undefined
    if (method === 'GET' ? length !== undefined : length === undefined || type === undefined) return false
    const startMs = performance.now()
    const mark = url.indexOf('?')
    const query = mark === -1 ? undefined : queries[method]({ text: url.slice(mark + 1) })
    if (query !== undefined && 'error' in query) return false
    let key: Buffer
    try {
      this.#checks.checkAccess(request, url, recordRoute)
      this.#checks.checkUse(request, recordRoute)
      key = percentDecode(url.slice(keyStart, mark === -1 ? url.length : mark))
    } catch {
      return false
    }
    const caller = this.#logins.atOnce(request)
    if (caller === undefined) return false
    response.on('finish', () =>
      this.#answers.sent(method, recordRoute, response.statusCode, performance.now() - startMs),
    )
    void this.#answer(request, response, caller, key, query?.value ?? none, type)
    return true
  }

  /** Answers that are written one after the other take less time than with a request between each two. */
  #endOfTurn(): Promise<void> {
    this.#turn ??= new Promise((resolve) =>
      setImmediate(() => {
        this.#turn = undefined
        resolve()
      }),
    )
    return this.#turn
  }

  /** `type`: of the body of a PUT. */
  async #answer(
    request: IncomingMessage,
    response: ServerResponse,
    caller: Caller,
    key: Buffer,
    query: Quorum,
    type: BodyType | undefined,
  ): Promise<void> {
    const reply = new DirectReply(request, caller)
    const answers = this.#answers
    let body: string | Buffer | undefined
    let isRead = type === undefined
    try {
      if (type === undefined) body = await getRecord(this.#context, key, query, reply)
      else {
        const given = await this.#bodies.read(request, response, type)
        isRead = true
        body = await putRecord(this.#context, key, query, given, reply)
      }
    } catch (error) {
      // Fastify does the same after a body that it could not read.
      if (!isRead) reply.header('connection', 'close')
      body = answers.failed(error, request, recordRoute, reply)
    }
    // Long answers must not pile up before they are counted.
    if (typeof body === 'string') await this.#endOfTurn()
    // The port has answered that the body is late or malformed.
    if (response.headersSent) return
    answers.beforeSend(request, response, reply, body)
    if (body !== undefined) reply.header('content-length', `${Buffer.byteLength(body)}`)
    response.writeHead(reply.status, reply.headers as string[]).end(body)
  }
}
