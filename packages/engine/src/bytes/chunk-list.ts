import { Buffer } from 'node:buffer'

/** Chunks shorter than this are concatenated. Node allocates buffers of this size and larger outside its pool. */
export const joinedChunkBytes = 4096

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
  if (first < chunks.length) chunks.push(Buffer.concat([...chunks.splice(first), chunk], bytes))
  else if (bytes > 0) chunks.push(chunk)
}
