/* docs/server/internals.md#scrub-notes-format */

/** What a member keeps of the scrub in the background. */
export interface ScrubNotes {
  /** When the last one ended, in milliseconds since the epoch. Before the first one: when these notes began. */
  readonly endedAt: number
  /** Whether any has ended. */
  readonly hasEnded: boolean
  /** This node runs one, and has compared the copies up to this key, as Latin-1 text. */
  readonly after?: string | undefined
}

const version = 1

export const encodeScrubNotes = (notes: ScrubNotes): string => `${JSON.stringify({ version, ...notes })}\n`

/** `undefined`: they are damaged, or of another version. */
export function decodeScrubNotes(text: string): ScrubNotes | undefined {
  try {
    const { version: storedVersion, endedAt, hasEnded, after } = JSON.parse(text)
    const isValid =
      storedVersion === version && Number.isSafeInteger(endedAt) && ['string', 'undefined'].includes(typeof after)
    return isValid ? { endedAt, hasEnded: hasEnded === true, after } : undefined
  } catch {
    return undefined
  }
}
