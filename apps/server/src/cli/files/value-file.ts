import { createReadStream } from 'node:fs'
import { valueBytesMax as storeValueBytesMax } from '@caskade/engine'
import { pushChunk } from '@caskade/engine/internal'
import type { Config } from '../../config/resolve-config.js'
import { jsonBytesMaxOf } from '../../http/write-decoder.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'
import { NodeClient } from '../node-client.js'
import { tooLargeError } from './long-records.js'
import { fetchServerInfo } from './server-info.js'

/** Up to this length, a file is sent without asking the node for its limit. */
const shortBytes = 1 << 20

async function valueBytesMaxOf(config: Config): Promise<number> {
  const client = await NodeClient.from(config)
  try {
    return (await fetchServerInfo(client)).valueBytesMax ?? storeValueBytesMax
  } catch (error) {
    if (error instanceof ConnectionError) throw error
    // A user may have permission to write but not to read the status, so fall back to the store's own limit.
    return storeValueBytesMax
  } finally {
    client.close()
  }
}

/**
 * Reads the file of `put --file`, or standard input if `path` is `-`. Throws as soon as the data exceeds the node's
 * value limit.
 */
export async function readValueFile(path: string, input: NodeJS.ReadableStream, config: Config): Promise<Buffer> {
  const chunks: Buffer[] = []
  let length = 0
  let bytesMax: number | undefined
  for await (const chunk of path === '-' ? input : createReadStream(path)) {
    pushChunk(chunks, chunk)
    length += chunk.length
    if (length <= shortBytes) continue
    bytesMax ??= await valueBytesMaxOf(config)
    if (length > (config.text('type') === 'json' ? jsonBytesMaxOf(bytesMax) : bytesMax))
      throw new CliError(exitCode.failed, tooLargeError(0, path === '-' ? 'standard input' : path, bytesMax).message)
  }
  return Buffer.concat(chunks)
}
