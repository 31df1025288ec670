import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { EncryptionOptions } from '@caskade/engine'
import { decodeScrubNotes, encodeScrubNotes, type ScrubNotes, sealed, unsealed } from './scrub-notes-format.js'

export const scrubNotesPath = (directory: string): string => join(directory, 'cluster', 'scrub.json')

async function writeNotes(path: string, notes: ScrubNotes): Promise<void> {
  await writeFile(`${path}.new`, encodeScrubNotes(notes), { mode: 0o600 })
  await rename(`${path}.new`, path)
}

/** Removes the key at which an interrupted scrub would resume from the scrub state file, if the file has one. */
export async function removeScrubResumeKey(path: string): Promise<void> {
  const notes = decodeScrubNotes(await readFile(path, 'utf8').catch(() => ''))
  if (notes?.after ?? notes?.sealedAfter) await writeNotes(path, { ...notes, after: undefined, sealedAfter: undefined })
}

/**
 * Tracks when the next background scrub is due, and how far the current one has progressed. The state is saved to a
 * file without fsync.
 */
export class ScrubSchedule {
  readonly #path: string
  readonly #intervalMs: number
  readonly #encryption: EncryptionOptions | undefined
  #notes: ScrubNotes | undefined
  #isChanged = false

  constructor(path: string, intervalMs: number, encryption?: EncryptionOptions) {
    this.#encryption = encryption
    this.#path = path
    this.#intervalMs = intervalMs
  }

  /** End time of the last scrub in milliseconds since the epoch, or 0 if none has ended. */
  get endedAt(): number {
    return this.#notes?.hasEnded === true ? this.#notes.endedAt : 0
  }

  get after(): string | undefined {
    return this.#notes?.after
  }

  /** Loads the file on the first call, and writes it if the state has changed. Call this periodically. */
  async persist(nowMs: number): Promise<void> {
    if (this.#notes === undefined) {
      const text = await readFile(this.#path, 'utf8').catch(() => undefined)
      // If the file is missing, the interval starts now. If it is corrupt, the next scrub is due immediately.
      const first = { endedAt: text === undefined ? nowMs : 0, hasEnded: false }
      const stored = decodeScrubNotes(text ?? '')
      const loaded = stored ? await unsealed(stored, this.#encryption) : first
      this.#notes ??= loaded
      this.#isChanged ||= this.#notes === first
    }
    if (!this.#isChanged) return
    this.#isChanged = false
    await writeNotes(this.#path, this.#encryption ? await sealed(this.#notes, this.#encryption) : this.#notes)
  }

  /**
   * Whether the interval has elapsed since the last scrub. A scrub is also due if the last end time is that far in the
   * future, because the clock was ahead.
   */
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
