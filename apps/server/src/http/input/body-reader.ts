import { isUtf8 } from 'node:buffer'
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { pushChunk } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'
import { type LargeInput, largeInputBytes } from '../../routing/request/large-inputs.js'
import type { Router } from '../../routing/router.js'
import type { ByteBudget, Reservation } from '../port/byte-budget.js'
import { checkCharset } from './request-headers.js'
import { jsonBytesMaxOf } from './write-decoder.js'

export const bodyTypes = ['application/json', 'application/x-ndjson', 'application/octet-stream'] as const
export type BodyType = (typeof bodyTypes)[number]

type Turns = Pick<Router, 'largeInputs' | 'runtime'>
/** A large body that waits this long for its turn is refused, well before its request would time out. */
const turnMsMax = 10_000

/** Reads request bodies for all routes, and enforces the size limit of each content type. */
export class BodyReader {
  readonly #valueBytesMax: number
  readonly #budget: ByteBudget
  readonly #router: Turns

  constructor(valueBytesMax: number, budget: ByteBudget, router: Turns) {
    this.#router = router
    this.#valueBytesMax = valueBytesMax
    this.#budget = budget
  }

  bytesMax(type: BodyType): number {
    return type === 'application/octet-stream' ? this.#valueBytesMax : jsonBytesMaxOf(this.#valueBytesMax)
  }

  async read(request: IncomingMessage, response: ServerResponse, type: BodyType): Promise<Buffer> {
    const body = await this.receive(request, response, type)
    this.check(body, request.headers, type)
    return body
  }

  /** Collects a body within its size limit, without checking its contents. */
  receive(request: IncomingMessage, response: ServerResponse, type: BodyType): Promise<Buffer> {
    return readBody(request, response, this.bytesMax(type), this.#budget, this.#router)
  }

  /** Checks the encoding of a text body, and normalizes `content-type`. @throws RequestError */
  check(body: Buffer, headers: IncomingHttpHeaders, type: BodyType): void {
    const isText = type !== 'application/octet-stream'
    if (isText) checkCharset(headers['content-type']!, body)
    // Routes expect the content type in lower case and without parameters.
    headers['content-type'] = type
    if (isText && !isUtf8(body))
      throw new RequestError(
        'CASKADE_INVALID_JSON',
        'the body is not UTF-8: encode other bytes in base64, or send them with Content-Type application/octet-stream',
      )
  }
}

/**
 * Reads a complete body of at most `bytesMax` bytes. `Content-Length` is checked before "100 Continue" is sent. The
 * bytes count against `budget`, the node's memory limit for bodies, from their arrival until the response closes.
 */
function readBody(
  request: IncomingMessage,
  response: ServerResponse,
  bytesMax: number,
  budget: ByteBudget,
  { largeInputs, runtime }: Turns,
): Promise<Buffer> {
  const declared = Number(request.headers['content-length'] ?? 0)
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let length = 0
    let largeInput: LargeInput | undefined
    let isStopped = false
    const stop = (error: Error) => {
      isStopped = true
      largeInput?.[Symbol.dispose]()
      // Free the received chunks now. The connection may stay open for a while, and would keep them in memory although
      // the memory budget no longer counts them.
      chunks.length = 0
      request.off('data', onData)
      request.off('end', onEnd)
      request.off('close', onClose)
      request.off('error', stop)
      request.on('error', () => {})
      request.pause()
      reject(error)
    }
    const reservation: Reservation = {
      bytes: 0,
      sinceMs: 0,
      abort: () =>
        stop(
          new RequestError(
            'CASKADE_OVERLOADED',
            'the node has too many request bodies in memory, and dropped this one because it was the slowest to arrive: try again in a moment',
          ),
        ),
    }
    const tooLarge = (size: number) =>
      stop(
        new RequestError(
          'CASKADE_TOO_LARGE',
          `a body with this Content-Type must have at most ${bytesMax} bytes, got ${size}: send less, or raise value-bytes-max`,
        ),
      )
    const onData = (chunk: Buffer) => {
      length += chunk.length
      if (length > bytesMax) return tooLarge(length)
      pushChunk(chunks, chunk)
      budget.reserve(reservation, chunk.length)
      if (length <= largeInputBytes || isStopped) return
      largeInput ??= largeInputs.begin(() => request.complete)
      const turn = largeInput.admit(length, declared, runtime.nowMs() + turnMsMax)
      if (turn === undefined) return
      request.pause()
      turn.then(() => isStopped || request.resume(), stop)
    }
    const onEnd = () => {
      reservation.abort = undefined
      resolve(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks, length))
      chunks.length = 0
    }
    const onClose = () => {
      if (!request.complete)
        stop(new RequestError('CASKADE_BAD_REQUEST', 'the connection ended in the middle of the body'))
    }
    if (declared > bytesMax) return tooLarge(declared)
    if (request.headers.expect !== undefined) response.writeContinue()
    request.on('data', onData)
    request.on('end', onEnd)
    request.on('close', onClose)
    request.on('error', stop)
    response.on('close', () => {
      budget.release(reservation)
      largeInput?.[Symbol.dispose]()
      onClose()
    })
  })
}
