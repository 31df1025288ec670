import { decryptBlocks, type EncryptionOptions, encryptBlocks } from '@caskade/engine'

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
  /** Takes the place of `after` in the file of an encrypted node: the blocks of `encryptBlocks`, in base64. */
  readonly sealedAfter?: readonly string[] | undefined
}

const version = 1

export const encodeScrubNotes = (notes: ScrubNotes): string => `${JSON.stringify({ version, ...notes })}\n`

/** Parses the scrub state. Returns `undefined` if the text is corrupt or has another format version. */
export function decodeScrubNotes(text: string): ScrubNotes | undefined {
  try {
    const { version: storedVersion, endedAt, hasEnded, after, sealedAfter } = JSON.parse(text)
    const isValid =
      storedVersion === version && Number.isSafeInteger(endedAt) && ['string', 'undefined'].includes(typeof after)
    return isValid ? { endedAt, hasEnded: hasEnded === true, after, sealedAfter } : undefined
  } catch {
    return undefined
  }
}

const sealedName = 'scrub'

async function* blocksOf(texts: readonly string[], encoding: BufferEncoding): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text, encoding)
}

/** Returns the notes as an encrypted node stores them. */
export async function sealed({ after, ...notes }: ScrubNotes, encryption: EncryptionOptions): Promise<ScrubNotes> {
  if (!after) return notes
  const blocks = await Array.fromAsync(encryptBlocks(blocksOf([after], 'latin1'), sealedName, encryption))
  return { ...notes, sealedAfter: blocks.map((block) => block.toBase64()) }
}

/** Reverses `sealed`. If the position cannot be decrypted, the scrub starts over. */
export async function unsealed(
  { sealedAfter, ...notes }: ScrubNotes,
  encryption: EncryptionOptions | undefined,
): Promise<ScrubNotes> {
  if (sealedAfter === undefined) return notes
  const blocks = decryptBlocks(blocksOf(sealedAfter, 'base64'), sealedName, encryption, sealedName)
  const [after] = await Array.fromAsync(blocks).catch(() => [])
  return { ...notes, after: after && Buffer.from(after).toString('latin1') }
}
