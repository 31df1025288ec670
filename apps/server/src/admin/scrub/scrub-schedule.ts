import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeScrubNotes, encodeScrubNotes, type ScrubNotes } from './scrub-notes-format.js'

export const scrubNotesPath = (directory: string): string => join(directory, 'cluster', 'scrub.json')

async function writeNotes(path: string, notes: ScrubNotes): Promise<void> {
  await writeFile(`${path}.new`, encodeScrubNotes(notes), { mode: 0o600 })
  await rename(`${path}.new`, path)
}

/** Removes the key up to which a scrub has come from the notes, if there are any. */
export async function forgetScrubbedKey(path: string): Promise<void> {
  const notes = decodeScrubNotes(await readFile(path, 'utf8').catch(() => ''))
  if (notes?.after !== undefined) await writeNotes(path, { ...notes, after: undefined })
}

/** When the next scrub in the background is due, and how far it has come. It is kept in a file, without a sync. */
export class ScrubSchedule {
  readonly #path: string
  readonly #intervalMs: number
  readonly #storesKeys: boolean
  #notes: ScrubNotes | undefined
  #isChanged = false

  constructor(path: string, intervalMs: number, storesKeys = true) {
    this.#storesKeys = storesKeys
    this.#path = path
    this.#intervalMs = intervalMs
  }

  /** Milliseconds since the epoch. 0: none has ended. */
  get endedAt(): number {
    return this.#notes?.hasEnded === true ? this.#notes.endedAt : 0
  }

  get after(): string | undefined {
    return this.#notes?.after
  }

  /** Call it now and then: reads the file the first time, and writes it after a change. */
  async persist(nowMs: number): Promise<void> {
    if (this.#notes === undefined) {
      const text = await readFile(this.#path, 'utf8').catch(() => undefined)
      // After damage the next scrub is due at once.
      const first = { endedAt: text === undefined ? nowMs : 0, hasEnded: false }
      this.#notes ??= decodeScrubNotes(text ?? '') ?? first
      this.#isChanged ||= this.#notes === first
    }
    if (!this.#isChanged) return
    this.#isChanged = false
    await writeNotes(this.#path, this.#storesKeys ? this.#notes : { ...this.#notes, after: undefined })
  }

  /** Also if the clock was far ahead when the last one ended. */
  isDue(nowMs: number): boolean {
    return (
      this.#notes !== undefined && this.#intervalMs > 0 && Math.abs(nowMs - this.#notes.endedAt) >= this.#intervalMs
    )
  }

  markCompared(after: string): void {
    this.#notes = { ...this.#notes!, after }
    this.#isChanged = true
  }

  markEnded(endedAt: number): void {
    this.#notes = { endedAt, hasEnded: true }
    this.#isChanged = true
  }
}
