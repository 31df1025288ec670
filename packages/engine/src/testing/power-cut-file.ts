import type { SeededRandom } from './seeded-random.js'

export const pageBytes = 4096

/** A file of `PowerCutStorage`. It keeps both the content that readers see and the content as of the last sync. */
export class PowerCutFile {
  /** The content that readers see. A memory mapping of the file is this same array. */
  content: Uint8Array
  /**
   * Number of bytes at the start of the file that occupy disk space. Log segments get their space incrementally. For
   * other files it is Infinity, meaning that the entire file occupies space.
   */
  allocated = Infinity
  /** Whether the file contains only zeros and is never written, so that its clones can share its bytes. */
  isBlank = false
  #durable: Uint8Array
  #syncsBegun = 0
  #lastSynced = 0

  constructor(content: Uint8Array = new Uint8Array(0), durable: Uint8Array = new Uint8Array(0)) {
    this.content = content
    this.#durable = durable
  }

  get diskBytes(): number {
    return Math.min(this.allocated, this.content.length)
  }

  write(bytes: Uint8Array, offset: number): void {
    if (offset + bytes.length > this.content.length) this.resize(offset + bytes.length)
    this.content.set(bytes, offset)
  }

  resize(length: number): void {
    const resized = new Uint8Array(length)
    resized.set(this.content.subarray(0, length))
    this.content = resized
  }

  /** Begins a sync of the current content. Calling the returned function completes the sync. */
  beginSync(): () => void {
    const synced = this.content.slice()
    const begun = ++this.#syncsBegun
    return () => {
      // Syncs may complete out of order. If a sync that began later has already completed, keep its newer content as
      // the durable state.
      if (begun < this.#lastSynced) return
      this.#lastSynced = begun
      this.#durable = synced
    }
  }

  /** Returns the file as it would be after a process crash: nothing is lost, and unsynced data is still unsynced. */
  processClone(): PowerCutFile {
    if (this.isBlank) return blankFile(this.content, this.#durable)
    return new PowerCutFile(this.content.slice(), this.#durable)
  }

  /** Returns the file as it would be after a power loss. Each unsynced 4 KiB page survives with probability `p`. */
  powerCutClone(p: number, random: SeededRandom): PowerCutFile {
    const { content } = this
    const durable = this.#durable
    // The new file length may survive without the new pages, which then read as zeros.
    let length = random.chance(p) ? content.length : durable.length
    if (!this.isBlank && Buffer.compare(content, durable) === 0) return this.processClone()
    const pages = Math.ceil(Math.max(content.length, durable.length) / pageBytes)
    const kept: number[] = []
    for (let page = 0; page < pages; page++) {
      const start = page * pageBytes
      const end = start + pageBytes
      if (
        start < durable.length &&
        (this.isBlank || Buffer.compare(content.subarray(start, end), durable.subarray(start, end)) === 0)
      )
        continue
      if (!random.chance(p)) continue
      kept.push(start)
      if (start < content.length) length = Math.max(length, Math.min(end, content.length))
    }
    if (this.isBlank) return blankFile(content.subarray(0, length))
    const surviving = new Uint8Array(length)
    surviving.set(durable.subarray(0, length))
    for (const start of kept)
      surviving.set(content.subarray(start, Math.min(start + pageBytes, length)), Math.min(start, length))
    return new PowerCutFile(surviving, surviving.slice())
  }
}

const blankFile = (content: Uint8Array, durable = content): PowerCutFile =>
  Object.assign(new PowerCutFile(content, durable), { isBlank: true })
