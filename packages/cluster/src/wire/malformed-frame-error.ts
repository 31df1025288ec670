/**
 * Thrown for a frame that does not follow the format. The frame is rejected, because nothing after the first error can
 * be trusted.
 */
export class MalformedFrameError extends Error {
  override readonly name = 'MalformedFrameError'
  readonly offset: number

  constructor(offset: number, what: string) {
    super(`peer frame, offset ${offset}: ${what}`)
    this.offset = offset
  }
}
