import { realRuntime } from '@caskade/engine/internal'
import { ScanCursors } from '../../scan-cursors.js'
import type { NodeCalls } from './thread-messages.js'

/**
 * Number of an offloaded command's most recent SCAN cursors that remain valid after the command ends. A scan that
 * continues from an older cursor restarts.
 */
const sharedMax = 256

/**
 * The SCAN cursors of one command that is offloaded to the worker thread. Unknown cursors are looked up on the main
 * thread.
 */
export class ThreadCursors implements Pick<ScanCursors, 'remember' | 'find' | 'restartsLeft'> {
  readonly #own: ScanCursors
  readonly #calls: NodeCalls
  readonly #latest: [cursor: string, position: string][] = []

  constructor(bytesMax: number, calls: NodeCalls) {
    this.#own = new ScanCursors(bytesMax, realRuntime.random)
    this.#calls = calls
  }

  remember(position: string, restartsLeft?: number): string {
    const cursor = this.#own.remember(position, restartsLeft)
    if (this.#latest.push([cursor, position]) > sharedMax) this.#latest.shift()
    return cursor
  }

  find(cursor: string): string | undefined {
    return cursor === '0' ? undefined : (this.#own.find(cursor) ?? this.#calls.findCursor(cursor))
  }

  restartsLeft(cursor: string): number {
    return this.#own.restartsLeft(cursor)
  }

  /**
   * Sends the SCAN cursors that this worker thread issued most recently to the main thread, so that later commands can
   * continue those scans.
   */
  share(): void {
    if (this.#latest.length > 0) this.#calls.keepCursors(this.#latest)
  }
}
