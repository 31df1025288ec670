import type { CommandBuffer } from './command-buffer.js'

/** Outcome of a request. `absent` means that the server has no such record. */
export type ReplyStatus = 'ok' | 'absent' | 'error'

/** A connection's most recently parsed reply. The object is reused for every reply. */
export class Reply {
  status: ReplyStatus = 'ok'
  /** Category under which the report counts the error, such as `-OOM` or `http 503`. */
  errorKind = ''
  errorMessage = ''
  /**
   * Number of values in the reply, or 0 unless `keepValues` is set. Value `i` is `bytes[starts[i], ends[i])`, and a
   * missing value has the start -1.
   */
  count = 0
  bytes: Buffer = Buffer.alloc(0)
  starts: number[] = []
  ends: number[] = []
  /** The key of each value. HTTP responses include keys, but RESP replies do not. */
  keys: (string | undefined)[] = []

  begin(): void {
    this.status = 'ok'
    this.count = 0
  }

  fail(kind: string, message: string): void {
    this.status = 'error'
    this.errorKind = kind
    this.errorMessage = message
  }

  add(bytes: Buffer, start: number, end: number, key: string | undefined): void {
    this.bytes = bytes
    this.starts[this.count] = start
    this.ends[this.count] = end
    this.keys[this.count] = key
    this.count++
  }
}

/** Encodes requests and parses replies of one protocol, for one connection. */
export interface Driver {
  readonly reply: Reply
  /** Encodes the authentication request of a new connection, and returns the number of replies to expect. */
  encodeAuth(out: CommandBuffer): number
  read(out: CommandBuffer, records: Float64Array, count: number): void
  write(out: CommandBuffer, record: number, sequence: number): void
  scan(out: CommandBuffer, record: number, length: number): void
  /**
   * Parses the reply at offset `at` into `reply`. `kind` is the request's operation, and `count` the number of records
   * that it reads (0 for a write). Returns the reply's end offset, or -1 if `bytes[at, end)` is incomplete. Throws
   * `ProtocolError` if the reply is malformed.
   */
  parse(bytes: Buffer, at: number, end: number, kind: number, count: number): number
}
