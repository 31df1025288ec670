import type { Readable } from 'node:stream'

/** Yields the lines of NDJSON or server-sent events. `readline` would also split at U+2028 and U+2029, which JSON allows. */
export async function* streamLines(stream: Readable): AsyncGenerator<string> {
  let rest = ''
  for await (const text of stream.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = text.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    yield* lines
  }
  if (rest !== '') yield rest
}
