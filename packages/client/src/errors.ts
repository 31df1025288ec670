import { CaskadeError, type ErrorCode } from '@caskade/engine'
import type { ErrorReply } from './resp.js'

/** Maps Redis error replies that name no `CASKADE_…` code to error codes. The first match wins. */
const codes: readonly (readonly [RegExp, ErrorCode])[] = [
  [/^TRYAGAIN|^ERR max number of clients/, 'CASKADE_UNAVAILABLE'],
  [/^UNCERTAIN/, 'CASKADE_UNCERTAIN'],
  [/^NOAUTH|^WRONGPASS/, 'CASKADE_UNAUTHORIZED'],
  [/^NOPERM/, 'CASKADE_FORBIDDEN'],
  [/^WRONGBUCKET/, 'CASKADE_WRONG_BUCKET_KIND'],
  [/^MISCONF The disk/, 'CASKADE_DISK_FULL'],
  [/^MISCONF/, 'CASKADE_READ_ONLY'],
  [/^ERR (in a cluster, a command|the reply is larger)/i, 'CASKADE_TOO_LARGE'],
  [/^ERR internal/, 'CASKADE_INTERNAL'],
]

export function errorOf({ text }: ErrorReply): CaskadeError {
  const [, named, message = text] = /^\S+ (?:(CASKADE_\w+) )?(.*)$/s.exec(text) ?? []
  const code = (named as ErrorCode | undefined) ?? codes.find(([pattern]) => pattern.test(text))?.[1]
  return new CaskadeError(code ?? 'CASKADE_BAD_REQUEST', message)
}

export const hasCode = (error: unknown, code: ErrorCode): boolean =>
  error instanceof CaskadeError && error.code === code

export const unavailable = (message: string, cause?: unknown): CaskadeError =>
  new CaskadeError('CASKADE_UNAVAILABLE', message, cause === undefined ? undefined : { cause })

export const closed = (): CaskadeError => new CaskadeError('CASKADE_CLOSED', 'the client is closed')
