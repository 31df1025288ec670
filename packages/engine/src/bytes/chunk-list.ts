import { Buffer } from 'node:buffer'

/** Chunks shorter than this are concatenated. */
export const joinedChunkBytes = 4096

/**
 * Like `Buffer.concat`, but a result of `joinedChunkBytes` or more has its own memory. In Node's pool, it would keep the
 * garbage of the shorter chunks alive.
 */
export function joinChunks(chunks: readonly Buffer[], bytes: number): Buffer {
  if (bytes < joinedChunkBytes) return Buffer.concat(chunks, bytes)
  const joined = Buffer.allocUnsafeSlow(bytes)
  let at = 0
  for (const chunk of chunks) at += chunk.copy(joined, at)
  return joined
}

/**
 * Appends a stream chunk to a list, concatenating short chunks so that the list has at most about one entry per 4 KiB.
 * This bounds memory use: each `Buffer` has hundreds of bytes of overhead, and the sender controls the chunk sizes.
 */
export function pushChunk(chunks: Buffer[], chunk: Buffer): void {
  let first = chunks.length
  let bytes = chunk.length
  // Concatenate only chunks of similar size, so that each byte is copied a few times rather than once per later chunk.
  while (first > 0 && chunks[first - 1]!.length < joinedChunkBytes && chunks[first - 1]!.length <= 2 * bytes)
    bytes += chunks[--first]!.length
  if (first < chunks.length) chunks.push(joinChunks([...chunks.splice(first), chunk], bytes))
  else if (bytes > 0) chunks.push(chunk)
}
