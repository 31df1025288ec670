import type { CommandBuffer } from './command-buffer.js'

/** `absent`: the server says that there is no such record. */
export type ReplyStatus = 'ok' | 'absent' | 'error'

/** The latest reply; one object serves all replies of a connection. */
export class Reply {
  status: ReplyStatus = 'ok'
  /** Groups errors for the report: `-OOM`, `http 503`. */
  errorKind = ''
  errorMessage = ''
  /** Values are `bytes[starts[i], ends[i])`, with start -1 for a missing one. Empty unless `keepValues` is set. */
  count = 0
  bytes: Buffer = Buffer.alloc(0)
  starts: number[] = []
  ends: number[] = []
  /** The keys in the reply: HTTP names them, RESP does not. */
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
  /** Encodes the authentication of a new connection; returns how many replies it gets. */
  encodeAuth(out: CommandBuffer): number
  read(out: CommandBuffer, records: Float64Array, count: number): void
  write(out: CommandBuffer, record: number, sequence: number): void
  scan(out: CommandBuffer, record: number, length: number): void
  /**
   * Parses the reply that begins at `at` into `reply`. `kind` and `count` are those of the request: the operation and
   * how many records it read (0: a write). Returns where the reply ends, or -1 when `bytes[at, end)` does not hold all
   * of it. Throws ProtocolError when the bytes are no reply.
   */
  parse(bytes: Buffer, at: number, end: number, kind: number, count: number): number
}
