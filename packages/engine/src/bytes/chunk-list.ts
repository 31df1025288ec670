import { Buffer } from 'node:buffer'

/** Shorter chunks are joined. From this size on, Node gives a buffer its own memory. */
export const joinedChunkBytes = 4096

/**
 * Appends a chunk of a stream to a list, and joins short chunks. Each `Buffer` costs hundreds of bytes, and the sender
 * chooses where a stream is cut. With this, the list has about one entry for each 4 KiB at most.
 */
export function pushChunk(chunks: Buffer[], chunk: Buffer): void {
  let first = chunks.length
  let bytes = chunk.length
  // Only chunks of a similar size are joined, so each byte is copied a few times and not once for each later chunk.
  while (first > 0 && chunks[first - 1]!.length < joinedChunkBytes && chunks[first - 1]!.length <= 2 * bytes)
    bytes += chunks[--first]!.length
  if (first < chunks.length) chunks.push(Buffer.concat([...chunks.splice(first), chunk], bytes))
  else if (bytes > 0) chunks.push(chunk)
}
