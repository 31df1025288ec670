import { Buffer } from 'node:buffer'
import { checkSha256, type ObjectPlace, openObject, sealObject, sha256Of } from './backup-object-format.js'
import { tallyRecords } from './backup-record-format.js'
import { encodeRunBlocks, encodeRunEnd, encodeRunStart } from './change-run-format.js'
import { type PieceChanges, sortChanges } from './change-sort.js'
import { parseKey } from './keys.js'
import { type Batch, loadCommands } from './load-commands.js'
import { joinedLists, type MergeWindow, mergeWindow } from './record-merge.js'

/** An `ObjectPlace` with the text of the key, which can be sent to a thread. */
export type PlainPlace = Omit<ObjectPlace, 'key'> & { readonly key: string | undefined }

const placeOf = ({ key, ...place }: PlainPlace): ObjectPlace => ({
  ...place,
  key: key === undefined ? undefined : parseKey(key),
})

interface Bytes {
  readonly bytes: Uint8Array
}

/** The work that backups and restores do for each record. Inputs and results are plain data. */
export const jobs = {
  async sealPart(input: {
    windows: readonly MergeWindow[]
    place: PlainPlace
  }): Promise<Bytes & { sha256: string } & ReturnType<typeof tallyRecords>> {
    const content = joinedLists(input.windows.map(mergeWindow))
    const bytes = await sealObject(content, placeOf(input.place), 'sync')
    return { bytes, sha256: sha256Of(bytes), ...tallyRecords(content) }
  },

  async open({ bytes, sha256, place }: Bytes & { sha256: string | undefined; place: PlainPlace }): Promise<Bytes> {
    checkSha256(bytes, place.name, sha256)
    return {
      bytes: await openObject(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), placeOf(place), 'sync'),
    }
  },

  async sortRun({ pieces, key }: { pieces: readonly PieceChanges[]; key: Uint8Array }): Promise<Bytes> {
    const { records, ranges } = sortChanges(pieces)
    return { bytes: Buffer.concat([encodeRunStart(ranges, key), encodeRunBlocks(records, key), encodeRunEnd(key)]) }
  },

  async mergeRuns({ window, key }: { window: MergeWindow; key: Uint8Array }): Promise<Bytes> {
    return { bytes: encodeRunBlocks(mergeWindow({ ...window, keepsDeletions: true }), key) }
  },

  /** With `leaders` it is for a server. */
  async batch({ window, leaders }: { window: MergeWindow; leaders?: readonly number[] | undefined }): Promise<Batch> {
    const bytes = mergeWindow(window)
    return leaders ? loadCommands(bytes, leaders) : { bytes, records: tallyRecords(bytes).records, commands: [] }
  },
}

export type JobName = keyof typeof jobs
export type JobAnswer = { readonly result: Bytes } | { readonly error: Error; readonly isDamage: boolean }
