import { closeSync, openSync, readSync } from 'node:fs'
import { Readable } from 'node:stream'
import { isRdb, RdbError } from '../../rdb/rdb-format.js'
import { isIntact } from '../../rdb/rdb-reader.js'
import type { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import type { ExportHeader } from '../files/export-header-format.js'
import { headerFrom, type ImportLayout } from '../files/import-layout.js'
import { type InputText, textOf } from '../files/input-text.js'
import { RedisLink } from '../files/redis-link.js'
import { ImportReport } from './import-report.js'
import { KeyLoader, type RdbFile } from './key-loader.js'
import { readSupplement } from './rdb-supplement-format.js'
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

/** Returns the header of a file that `caskade export` has written. Corruption is left for the validation to report. */
function headerIn(file: RdbFile): ExportHeader | undefined {
  try {
    const text = Buffer.concat([...readSupplement(file, 'caskade-header')])
    return text.length > 0 && isIntact(file) ? headerFrom(text, file.name, '') : undefined
  } catch (error) {
    if (error instanceof RdbError) return undefined
    throw error
  }
}

/** What the import of an RDB file shares with that of other files. */
export interface RdbDestination {
  readonly client: NodeClient
  readonly valueBytesMax: number
  readonly layout: ImportLayout
  /** Imports NDJSON lines. */
  importLines(text: InputText): Promise<unknown>
}

/**
 * Imports an RDB file. A first pass only validates it, so that nothing is written if it is corrupt or has incompatible
 * keys.
 */
export async function importRdb(
  context: CommandContext,
  { client, valueBytesMax, layout, importLines }: RdbDestination,
  text: InputText,
): Promise<ExitCode> {
  const report = new ImportReport(context, valueBytesMax, false)
  const file = await fileOf(text)
  const node = new RedisLink(context.config, client)
  try {
    const header = context.config.boolean('records-only') ? undefined : headerIn(file)
    if (header !== undefined) await layout.plan(header)
    const problemOf = layout.problemOf.bind(layout)
    const checker = new KeyLoader(undefined, { ...report.rules, problemOf })
    await report.withProgress('checking', () => checker.loadFile(file))
    if (report.isDryRun) return report.end(checker.counts)
    await layout.create()
    const loader = new KeyLoader(node, { ...report.rulesAfterCheck, problemOf })
    await report
      .withProgress('importing', () => loader.loadFile(file))
      .catch((error: Error) => {
        const advice = 'Some keys may be stored, and one of them may be incomplete: run the same command again'
        throw new CliError(error instanceof CliError ? error.exitCode : exitCode.failed, `${error.message}\n${advice}`)
      })
    // These records replace the strings that stand for them in the file.
    const lines = await textOf(Readable.from(readSupplement(file, 'caskade-records')), file.name)
    if (lines.head !== '') await importLines({ ...text, ...lines, size: 0, stamp: undefined })
    await layout.finish()
    return report.end(loader.counts)
  } finally {
    file.close()
    node.close()
  }
}
