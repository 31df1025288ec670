import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import { text } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'
import type { HttpLimits } from '../config/http-limits.js'
import { type Admission, DirectCall, type DirectRoute } from '../http/direct-route.js'
import type { RequestHead } from '../http/input/request-head.js'
import { HttpPort } from '../http/port/http-port.js'
import { RawHttpClient } from './raw-http-client.js'

const admission = { endpoint: { route: '/direct' } } as Admission

/** Waits for a condition that the event loop reaches without timers. */
export async function until(condition: () => unknown): Promise<void> {
  for (const endMs = Date.now() + 60_000; !condition(); await nextTurn())
    if (Date.now() > endMs) throw new Error(`still false: ${condition}`)
}

export interface ScriptedClient {
  readonly client: RawHttpClient
  /** The port's end of the connection. */
  readonly socket: Socket
  /** Resolves once `socket` has emitted `close`. */
  readonly closed: Promise<unknown>
  /** Sends each piece as one read of the port, and waits until the port has handled it. */
  send(...pieces: string[]): Promise<void>
}

/**
 * A real `HttpPort` on loopback whose handlers and clock the test controls. The socket path serves URLs that begin with
 * `/direct`, and node:http all others. Each response's body names the path, the URL and the request's body.
 *
 * A URL with `hold` is answered only after `release`. One with `close` gets `connection: close`, and `bytes=N` makes
 * the body that long.
 */
export class ScriptedHttpPort {
  readonly port: HttpPort
  /** Each handler call, as the body of its response. */
  readonly handled: string[] = []
  /** The URLs that were checked for the socket path, and those whose responses it has sent. */
  readonly matched: string[] = []
  readonly sent: string[] = []
  /** What the socket path is told that a request took. */
  elapsedMs = 0
  readonly #held: (() => void)[] = []
  readonly #accepted: Socket[] = []
  #nowMs = 1_000_000
  #number = 0

  /** With `isLazy`, the handlers are created only after the first request and a `release`. */
  static async start(limits: Partial<HttpLimits> = {}, isLazy = false): Promise<ScriptedHttpPort> {
    const scripted = new ScriptedHttpPort(limits, isLazy)
    if (!isLazy) await scripted.port.prepare()
    scripted.#number = (await scripted.port.listen(0, '127.0.0.1')).port
    return scripted
  }

  private constructor(limits: Partial<HttpLimits>, isLazy: boolean) {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => this.#nowMs)
    const onSocket = (message: unknown): void => void this.#accepted.push((message as { socket: Socket }).socket)
    subscribe('net.server.socket', onSocket)
    const direct: Pick<DirectRoute, 'match' | 'handle' | 'recordSent' | 'tryServe'> = {
      match: (head) => this.#match(head),
      handle: (call, body, responder) => void this.#handle(call, body!).then(() => responder.respond(call)),
      recordSent: ({ head }) => this.sent.push(head.url!) && this.elapsedMs,
      tryServe: () => false,
    }
    this.port = new HttpPort({
      limits,
      bodyBytesMax: 0,
      createRouter: async () => {
        await this.#waitIf(isLazy)
        return { direct: direct as DirectRoute, routing: (request, response) => void this.#route(request, response) }
      },
      onError: (error) => this.handled.push(String(error)),
      onClose: () => {},
    })
    onTestFinished(async () => {
      this.release()
      await Promise.all([this.port.close(0), this.port.close(0)])
      unsubscribe('net.server.socket', onSocket)
      clock.mockRestore()
      vi.useRealTimers()
    })
  }

  #match(head: RequestHead): DirectCall | 'route' {
    this.matched.push(head.url!)
    return head.url!.startsWith('/direct')
      ? new DirectCall(undefined!, head, undefined!, admission, undefined!)
      : 'route'
  }

  async #handle(call: DirectCall, body: Buffer): Promise<void> {
    const url = call.head.url!
    call.requestBody = body
    const answer = await this.#answer('socket', url, body.toString())
    call.body = url.includes('binary') ? Buffer.from(answer) : answer
    call.header('content-length', Buffer.byteLength(answer))
    if (url.includes('close')) call.header('connection', 'close')
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(request).catch(() => undefined)
    if (body !== undefined) response.end(await this.#answer('http', request.url!, body))
  }

  async #answer(path: string, url: string, body: string): Promise<string> {
    const answer = `${path} ${url} ${body.length > 100 ? body.length : body}`.trim()
    this.handled.push(answer)
    await this.#waitIf(url.includes('hold'))
    return answer.padEnd(Number(/bytes=(\d+)/.exec(url)?.[1] ?? 0), '.')
  }

  async #waitIf(isHeld: boolean): Promise<void> {
    if (isHeld) await new Promise<void>((resolve) => this.#held.push(resolve))
  }

  release(): void {
    for (const resolve of this.#held.splice(0)) resolve()
  }

  /** Advances the clock, and runs the port's periodic check once. */
  async advance(ms: number): Promise<void> {
    this.#nowMs += ms
    vi.runOnlyPendingTimers()
    await nextTurn()
  }

  /** The counts of requests that were left to node:http, without the reasons that never applied. */
  get delegations(): Record<string, number> {
    return Object.fromEntries(Object.entries(this.port.counters.delegations).filter(([, count]) => count > 0))
  }

  async connect(): Promise<ScriptedClient> {
    const client = await RawHttpClient.connect(this.#number, { allowHalfOpen: true })
    const find = (): Socket | undefined => this.#accepted.find((each) => each.remotePort === client.socket.localPort)
    await until(find)
    const socket = find()!
    async function send(...pieces: string[]): Promise<void> {
      for (const piece of pieces) {
        client.socket.write(piece, 'latin1')
        await until(() => socket.destroyed || socket.isPaused() || socket.bytesRead === client.socket.bytesWritten)
        await nextTurn()
      }
    }
    return { client, socket, send, closed: new Promise((resolve) => socket.once('close', resolve)) }
  }
}
