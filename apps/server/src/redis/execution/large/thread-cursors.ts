import { realRuntime } from '@caskade/engine/internal'
import { ScanCursors } from '../../scan-cursors.js'
import type { NodeCalls } from './thread-messages.js'

/** Only so many of the latest cursors outlive the command. A scan that goes on from an older one begins again. */
const sharedMax = 256

/** The cursors of SCAN in one large command. */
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

  /** Makes them work in later commands. */
  share(): void {
    if (this.#latest.length > 0) this.#calls.keepCursors(this.#latest)
  }
}
