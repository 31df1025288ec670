// An HTTP client that compares each request and response with the node's OpenAPI document.
import SwaggerParser from '@apidevtools/swagger-parser'
import ajvDraft04 from 'ajv-draft-04'
import { expect } from 'vitest'

// biome-ignore lint/suspicious/noExplicitAny: the document and the responses are looked at member by member
export type Json = any

export interface Call {
  /** The values of path, query and header parameters, by name. */
  readonly params?: Readonly<Record<string, string | number | boolean>>
  readonly body?: unknown
  readonly contentType?: string
  readonly accept?: string
  /** The expected status. Default: 200. A request that expects 400 or 415 need not match the document. */
  readonly status?: number
  /** Stops reading an endless stream after the first item for which this is true. */
  readonly until?: (item: Json) => boolean
}

export interface Answer {
  readonly headers: Headers
  /** The parsed body, or the array of a stream's items. */
  readonly body: Json
}

/** Headers for connections, caches and proxies, which the document leaves out. */
const transportHeaders =
  /^(connection|keep-alive|date|transfer-encoding|content-(type|length)|cache-control|vary|x-accel-buffering|x-content-type-options)$/

// The schemas of OpenAPI 3.0 are those of JSON Schema draft 4.
const ajv = new ajvDraft04.default({
  keywords: ['x-enum-varnames'],
  formats: {
    int32: { type: 'number', validate: (value: number) => value === (value | 0) },
    int64: { type: 'number', validate: Number.isSafeInteger },
    double: true,
    binary: true,
  },
})

/** Copies a schema so that it rejects undocumented members, and integers that a generated type could not hold. */
const strictSchema = (schema: Json): Json =>
  JSON.parse(JSON.stringify(schema), (_name, node) => {
    if (node?.type === 'object') return { additionalProperties: false, ...node }
    return node?.type === 'integer' ? { format: 'int32', ...node } : node
  })

export function checkSchema(schema: Json, value: unknown, what: string): void {
  const validate = ajv.compile(strictSchema(schema))
  expect(validate(value) ? [] : validate.errors, `${what}: ${JSON.stringify(value)}`).toEqual([])
}

/** Returns a document's operations, each with its `method` and `path`. */
export const operationsOf = (document: Json): Json[] =>
  Object.entries<Json>(document.paths).flatMap(([path, methods]) =>
    Object.entries<Json>(methods).map(([method, operation]) => ({ ...operation, method: method.toUpperCase(), path })),
  )

async function readStream(response: Response, isEvents: boolean, until?: Call['until']): Promise<Json[]> {
  const items: Json[] = []
  let rest = ''
  for await (const text of response.body!.pipeThrough(new TextDecoderStream())) {
    const parts = (rest + text).split(isEvents ? '\n\n' : '\n')
    rest = parts.pop()!
    items.push(...parts.map((part) => JSON.parse(isEvents ? /^data: (.*)$/m.exec(part)![1]! : part)))
    if (until !== undefined && items.some(until)) return items
  }
  expect(rest).toBe('')
  return items
}

export class CheckedApi {
  readonly #operations: Json[]
  /** `OPERATION TYPE` for each media type of a successful response that no call has received yet. */
  readonly unexercised: Set<string>

  private constructor(document: Json) {
    this.#operations = operationsOf(document)
    this.unexercised = new Set(
      this.#operations.flatMap(({ operationId, responses }) =>
        Object.keys(responses[200].content).map((type) => `${operationId} ${type}`),
      ),
    )
  }

  static async of(url: string, headers: Record<string, string>): Promise<CheckedApi> {
    const document: Json = await (await fetch(`${url}/openapi.json`, { headers })).json()
    return new CheckedApi(await SwaggerParser.dereference(document))
  }

  /** Sends a request as the document describes it. `headers` are added without a check. */
  async call(url: string, operationId: string, call: Call, headers: Record<string, string>): Promise<Answer> {
    const operation = this.#operations.find((each) => each.operationId === operationId)
    const response = await fetch(requestOf(url, operation, call, headers))
    const { status = 200 } = call
    if (response.status !== status) expect.fail(`${operationId} got ${response.status}: ${await response.text()}`)
    const documented = operation.responses[status]
    expect(documented, `${operationId} documents the status ${status}`).toBeDefined()
    checkHeaders(documented.headers ?? {}, response.headers, operationId)

    const type = response.headers.get('content-type')?.split(';')[0]
    expect(Object.keys(documented.content ?? {}), operationId).toEqual(type ? expect.arrayContaining([type]) : [])
    if (status === 200) this.unexercised.delete(`${operationId} ${type}`)
    const isEvents = type === 'text/event-stream'
    const isStream = isEvents || type === 'application/x-ndjson'
    const body = await (isStream
      ? readStream(response, isEvents, call.until)
      : type === 'application/json'
        ? response.json()
        : response.text())
    const items = (isStream ? body : [body]) as Json[]
    expect(items, operationId).not.toEqual([])
    if (type !== undefined) for (const item of items) checkSchema(documented.content[type].schema, item, operationId)
    return { headers: response.headers, body }
  }
}

function requestOf(url: string, operation: Json, call: Call, extraHeaders: Record<string, string>): Request {
  const { params = {}, body, contentType = 'application/json', accept, status } = call
  const isValid = status !== 400 && status !== 415
  const headers = { ...extraHeaders, ...(accept && { accept }) } as Record<string, string>
  const query = new URLSearchParams()
  let { path } = operation
  for (const [name, value] of Object.entries(params)) {
    const parameter = operation.parameters.find((each: Json) => each.name === name)
    expect(parameter, `${operation.operationId} documents the parameter ${name}`).toBeDefined()
    if (isValid) checkSchema(parameter.schema, value, name)
    if (parameter.in === 'path') path = path.replace(`{${name}}`, encodeURIComponent(value))
    else if (parameter.in === 'query') query.set(name, String(value))
    else headers[name] = String(value)
  }
  if (body !== undefined) {
    headers['content-type'] = contentType
    if (isValid) checkSchema(operation.requestBody.content[contentType].schema, body, operation.operationId)
  }
  const text = body === undefined ? null : typeof body === 'string' ? body : JSON.stringify(body)
  return new Request(`${url}${path}?${query}`, { method: operation.method, headers, body: text })
}

function checkHeaders(documented: Json, headers: Headers, operationId: string): void {
  for (const [name, value] of headers) {
    if (transportHeaders.test(name)) continue
    const schema = Object.entries<Json>(documented).find(([each]) => each.toLowerCase() === name)?.[1].schema
    expect(schema, `${operationId} documents the header ${name}`).toBeDefined()
    checkSchema(schema, schema.type === 'integer' ? Number(value) : value, name)
  }
}
