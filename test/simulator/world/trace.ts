import { crc32 } from 'node:zlib'

/**
 * The trace of a run: a 64-bit hash of everything that happened, and optionally a text. Every task changes the hash, so
 * two runs with the same hash are the same.
 */
export class Trace {
  readonly #write: ((line: string) => void) | undefined
  #low = 0x811c_9dc5
  #high = 0x1234_5678

  constructor(write?: (line: string) => void) {
    this.#write = write
  }

  /** Whether lines are written. Otherwise the caller need not make them. */
  get isLogged(): boolean {
    return this.#write !== undefined
  }

  get hash(): string {
    return [this.#high, this.#low].map((half) => (half >>> 0).toString(16).padStart(8, '0')).join('')
  }

  /** Adds a virtual time, in microseconds. */
  time(atMs: number): void {
    this.number(atMs * 1000)
  }

  number(value: number): void {
    const mixed = Math.imul(value | 0, 0x85eb_ca6b)
    this.#low = Math.imul(this.#low ^ mixed ^ (mixed >>> 13), 0x9e37_79b1)
    this.#high = Math.imul(this.#high ^ (this.#low >>> 15), 0xc2b2_ae35) ^ (this.#low << 7)
  }

  /** A frame has its checksum among its first eight bytes. */
  frame(frame: Uint8Array): void {
    this.number(frame.length)
    for (let i = 0; i < 8; i++) this.number(frame[i] ?? 0)
  }

  text(text: string): void {
    this.number(crc32(text))
  }

  log(atMs: number, line: string): void {
    this.#write?.(`${atMs.toFixed(3).padStart(11)} ${line}`)
  }
}
