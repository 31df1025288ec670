import { endSession, session } from '../login/session.js'

/** After this time, the page gives up on a response. */
const timeoutMs = 30_000

/** A failed request. Its message is written for the page's user. */
export class RequestFailure extends Error {
  /** The node's error code, if it has answered. */
  readonly code: string | undefined
  /** Whether the request was a write that may have been applied, or may still be. */
  readonly isUncertain: boolean

  constructor(message: string, code?: string, isUncertain = false) {
    super(isUncertain ? `The outcome is unknown: the change may have been made, or may still be. ${message}` : message)
    this.code = code
    this.isUncertain = isUncertain
  }
}

export const hasCode = (error: unknown, ...codes: string[]): boolean =>
  error instanceof RequestFailure && codes.includes(error.code!)

interface RequestOptions {
  body?: string
  /** Whether the request changes anything. By default, all methods but GET do. */
  isWrite?: boolean
  /** The `Authorization` header of an attempt to log in. Its refusal does not end the session. */
  authorization?: string
  /** Ends a stream, which has no timeout. */
  signal?: AbortSignal
}

/** Sends a request, and passes a successful response to `read`. All requests of the page go through here. */
async function send<T>(
  method: string,
  path: string,
  { body, isWrite = method !== 'GET', authorization, signal = AbortSignal.timeout(timeoutMs) }: RequestOptions,
  read: (response: Response) => Promise<T>,
): Promise<T> {
  const sentIn = session.value
  if (sentIn.isEnded && authorization === undefined) throw new RequestFailure('You are not logged in.')
  const login = authorization ?? sentIn.authorization
  const headers = {
    // Keeps the browser's own password prompt closed.
    'x-requested-with': 'XMLHttpRequest',
    ...(login && { authorization: login }),
    ...(body !== undefined && { 'content-type': 'application/json' }),
  }
  const noAnswer = (): never => {
    throw new RequestFailure('The node does not answer.', undefined, isWrite)
  }
  // An absolute URL leaves out any password in the page's own, which `fetch` would reject.
  const url = location.origin + location.pathname + path
  const response = await fetch(url, { method, body, headers, signal, cache: 'no-store' }).catch(noAnswer)
  if (response.ok) return read(response).catch(noAnswer)
  const { status } = response
  const { error } = await response.json().catch(() => ({}))
  if (status === 401 && authorization === undefined && session.value === sentIn)
    endSession(login ? 'Your login is no longer valid: its password has changed, or the user was removed.' : '')
  // A proxy's error says nothing about what the node has done.
  const isUncertain = isWrite && (status === 500 || (status > 500 && error?.code === undefined))
  throw new RequestFailure(`The node answered: ${error?.message ?? `status ${status}`}.`, error?.code, isUncertain)
}

/** Returns the response as text, because parsing JSON would lose the digits of long numbers. */
export const requestText = (method: string, path: string, options: RequestOptions = {}): Promise<string> =>
  send(method, path, options, (response) => response.text())

export const requestJson = async <T>(method: string, path: string, options?: RequestOptions): Promise<T> =>
  JSON.parse(await requestText(method, path, options))

/** Yields the whole lines of an endless response as they arrive. */
export async function* streamLines(path: string, signal: AbortSignal): AsyncGenerator<string[], undefined> {
  const reader = await send('GET', path, { signal }, async ({ body }) =>
    body!.pipeThrough(new TextDecoderStream()).getReader(),
  )
  try {
    for (let rest = ''; ;) {
      const { value } = await reader.read().catch(() => ({ value: undefined }))
      if (value === undefined) throw new RequestFailure('The connection to the node was lost.')
      const lines = value.split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop()!
      yield lines
    }
  } finally {
    reader.cancel().catch(() => {})
  }
}

/** Runs `follow` until `signal` aborts, and again a second after each failure. */
export async function keepFollowing(
  signal: AbortSignal,
  follow: () => Promise<void>,
  onFailure: (error: Error) => void,
): Promise<void> {
  while (!signal.aborted) {
    await follow().catch((error: Error) => signal.aborted || onFailure(error))
    await new Promise((resolve) => setTimeout(resolve, 1000))
  }
}
