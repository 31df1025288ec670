import { threadId } from 'node:worker_threads'
import { CaskadeError, CorruptionError, type ErrorCode } from '../errors/errors.js'
import { brokenInvariant, InvariantError } from '../errors/invariant.js'

/** A job's error as plain data, which can be sent between threads. */
export interface JobError {
  message: string
  code: ErrorCode
  /** The corrupt file. Like `offset`, it is set only for a `CorruptionError`. */
  file?: string
  offset?: number
  /** Set only for an `InvariantError`: its rule, and the thread in which it broke. */
  broken?: { rule: string; threadId: number }
}

export const packError = (error: unknown): JobError => ({
  message: Error.isError(error) ? error.message : String(error),
  code: error instanceof CaskadeError ? error.code : 'CASKADE_IO',
  ...(error instanceof CorruptionError && { file: error.file, offset: error.offset }),
  ...(error instanceof InvariantError && { broken: { rule: error.rule, threadId } }),
})

/** Recreates a job's error. An invariant that broke in another thread is reported to this thread's listeners. */
export function unpackError({ message, code, file, offset = 0, broken }: JobError): CaskadeError {
  if (broken !== undefined)
    return broken.threadId === threadId ? new InvariantError(broken.rule) : brokenInvariant(broken.rule)
  return file === undefined
    ? new CaskadeError(code, message)
    : Object.assign(new CorruptionError(file, offset, ''), { message })
}
