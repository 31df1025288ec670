/* The file format is described in docs/internals/server.md#scrub-notes-format. */

/** The background scrub's state, which each member stores in `cluster/scrub.json`. */
export interface ScrubNotes {
  /**
   * End time of the last scrub, in milliseconds since the epoch. Before the first scrub, it is the file's creation
   * time.
   */
  readonly endedAt: number
  /** Whether any scrub has ended yet. */
  readonly hasEnded: boolean
  /** The last key compared, as a Latin-1 string. Present only while this node coordinates a scrub. */
  readonly after?: string | undefined
}

const version = 1

export const encodeScrubNotes = (notes: ScrubNotes): string => `${JSON.stringify({ version, ...notes })}\n`

/** Parses the scrub state. Returns `undefined` if the text is corrupt or has another format version. */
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
