import { Buffer } from 'node:buffer'
import { checkSha256, type ObjectBinding, openObject, sealObject, sha256Of } from './backup-object-format.js'
import { listsRedoRecords, tallyRecords } from './backup-record-format.js'
import { encodeRunBlocks, encodeRunEnd, encodeRunStart } from './change-run-format.js'
import { type PieceChanges, sortChanges } from './change-sort.js'
import { type CountTimes, countKeys, type KeyCounts } from './key-counts.js'
import { parseKey } from './keys.js'
import { loadCommands, type RestoreBatch } from './load-commands.js'
import { concatLists, type MergeWindow, mergeWindow } from './record-merge.js'

/** An `ObjectBinding` with the key as text, so that it can be sent to a worker thread. */
export type SerializedBinding = Omit<ObjectBinding, 'key'> & { readonly key: string | undefined }

const bindingOf = ({ key, ...binding }: SerializedBinding): ObjectBinding => ({
  ...binding,
  key: key === undefined ? undefined : parseKey(key),
})

interface Bytes {
  readonly bytes: Uint8Array
}

/**
 * The CPU-heavy, per-record work of backups and restores, which `JobPool` runs on worker threads. Inputs and results
 * are plain data.
 */
export const jobs = {
  async sealPart(input: {
    windows: readonly MergeWindow[]
    binding: SerializedBinding
  }): Promise<Bytes & { sha256: string; hasRedo: boolean } & ReturnType<typeof tallyRecords>> {
    const content = concatLists(input.windows.map(mergeWindow))
    const bytes = await sealObject(content, bindingOf(input.binding), 'sync')
    return { bytes, sha256: sha256Of(bytes), hasRedo: listsRedoRecords(content), ...tallyRecords(content) }
  },

  async open({
    bytes,
    sha256,
    binding,
  }: Bytes & { sha256: string | undefined; binding: SerializedBinding }): Promise<Bytes> {
    checkSha256(bytes, binding.name, sha256)
    return {
      bytes: await openObject(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), bindingOf(binding), 'sync'),
    }
  },

  async sortRun({ pieces, key }: { pieces: readonly PieceChanges[]; key: Uint8Array }): Promise<Bytes> {
    const { records, ranges } = sortChanges(pieces)
    return { bytes: Buffer.concat([encodeRunStart(ranges, key), encodeRunBlocks(records, key), encodeRunEnd(key)]) }
  },

  async mergeRuns({ window, key }: { window: MergeWindow; key: Uint8Array }): Promise<Bytes> {
    return { bytes: encodeRunBlocks(mergeWindow({ ...window, keepsDeletions: true }), key) }
  },

  /**
   * Merges the records of one key range (`window`) into a batch to restore: commands for a server if `leaders` is
   * given, otherwise a list of records.
   */
  async batch({
    window,
    leaders,
    times,
    offsetMs,
  }: {
    window: MergeWindow
    leaders?: readonly number[] | undefined
    times: CountTimes
    offsetMs: number
  }): Promise<RestoreBatch & KeyCounts> {
    const bytes = mergeWindow(window)
    return {
      ...(leaders ? loadCommands(bytes, leaders, offsetMs) : { bytes, commands: [] }),
      ...countKeys(bytes, times),
    }
  },
}

export type JobName = keyof typeof jobs
export type JobResponse = { readonly result: Bytes } | { readonly error: Error; readonly isDamage: boolean }
