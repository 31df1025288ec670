import { CaskadeError, CorruptionError, type ErrorCode } from '../errors.js'

/** A job's error as plain data, which can be sent between threads. */
export interface JobError {
  message: string
  code: ErrorCode
  /** The corrupt file. Like `offset`, it is set only for a `CorruptionError`. */
  file?: string
  offset?: number
}

export const packError = (error: unknown): JobError => ({
  message: error instanceof Error ? error.message : String(error),
  code: error instanceof CaskadeError ? error.code : 'CASKADE_IO',
  ...(error instanceof CorruptionError && { file: error.file, offset: error.offset }),
})

export const unpackError = ({ message, code, file, offset = 0 }: JobError): CaskadeError =>
  file === undefined
    ? new CaskadeError(code, message)
    : Object.assign(new CorruptionError(file, offset, ''), { message })
