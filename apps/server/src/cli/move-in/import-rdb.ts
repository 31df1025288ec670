import { closeSync, openSync, readSync } from 'node:fs'
import { isRdb } from '../../rdb/rdb-format.js'
import type { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import type { InputText } from '../files/input-text.js'
import { RedisLink } from '../files/redis-link.js'
import { ImportReport } from './import-report.js'
import { KeyLoader, type RdbFile } from './key-loader.js'
import { Spool } from './spool.js'

/** Opens the input for random access. Piped or compressed input is first copied to a temporary file. */
async function fileOf({ name, size, stamp, chunks }: InputText): Promise<RdbFile & { close(): void }> {
  if (stamp !== undefined) {
    const [descriptor, start] = [openSync(name, 'r'), Buffer.alloc(9)]
    readSync(descriptor, start)
    const read = (into: Buffer, position: number) => readSync(descriptor, into, 0, into.length, position)
    if (isRdb(start.toString('latin1'))) return { name, size, read, close: () => closeSync(descriptor) }
    closeSync(descriptor)
  }
  const spool = new Spool()
  try {
    for await (const chunk of chunks) spool.add(chunk)
  } catch (error) {
    spool.close()
    throw error
  }
  return { name, size: spool.size, read: (into, position) => spool.read(into, position), close: () => spool.close() }
}

/**
 * Imports an RDB file. A first pass only validates it, so that nothing is written if it is corrupt or has incompatible
 * keys.
 */
export async function importRdb(
  context: CommandContext,
  client: NodeClient,
  valueBytesMax: number,
  text: InputText,
): Promise<ExitCode> {
  const report = new ImportReport(context, valueBytesMax, false)
  const file = await fileOf(text)
  const node = new RedisLink(context.config, client)
  try {
    const checker = new KeyLoader(undefined, report.rules)
    await report.withProgress('checking', () => checker.loadFile(file))
    if (report.isDryRun) return report.end(checker.counts)
    const loader = new KeyLoader(node, report.rulesAfterCheck)
    await report
      .withProgress('importing', () => loader.loadFile(file))
      .catch((error: Error) => {
        const advice = 'Some keys may be stored, and one of them may be incomplete: run the same command again'
        throw new CliError(error instanceof CliError ? error.exitCode : exitCode.failed, `${error.message}\n${advice}`)
      })
    return report.end(loader.counts)
  } finally {
    file.close()
    node.close()
  }
}
