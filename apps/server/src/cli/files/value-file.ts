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
    // A user may have the right to write, but not to see the status.
    return storeValueBytesMax
  } finally {
    client.close()
  }
}

/** The file of `put --file`. Stops reading when the node would surely refuse it. `path`: `-` is standard input. */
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
