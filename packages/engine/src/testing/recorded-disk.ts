import { dirname } from 'node:path'
import { readWhole } from '../io/read-whole.js'
import { writeWhole } from '../io/write-whole.js'
import { ManifestLog } from '../manifest/manifest-log.js'
import {
  applyEdit,
  emptyState,
  type ManifestEdit,
  type ManifestState,
  type TableEntry,
} from '../manifest/manifest-state.js'
import { type Fault, FaultStorage } from './fault-storage.js'
import { PowerCutStorage } from './power-cut-storage.js'

const readingOperations = ['list', 'size', 'open', 'read']

/** A disk in memory with the directory `/store`, which records the calls that change it, and can fail them. */
export class RecordedDisk {
  readonly disk = new PowerCutStorage({ mapped: false })
  /** The storage for the code under test. Calls to `disk` itself are neither recorded nor failed. */
  readonly storage = new FaultStorage(this.disk)
  readonly #calls: string[] = []
  #failing: { call: string; fault: Fault } | undefined

  /** Creates the files, each of which contains its own name. */
  constructor(...names: string[]) {
    this.disk.makeDirectory('/store')
    for (const name of names) this.write(`/store/${name}`, name)
    this.storage.rule = ({ operation, path }) => {
      const call = `${operation} ${path.replace('/store/', '')}`
      if (!readingOperations.includes(operation)) this.#calls.push(call)
      const failing = this.#failing
      if (failing?.call !== call) return undefined
      this.#failing = undefined
      return failing.fault
    }
  }

  /** Returns and forgets the recorded calls, such as `sync CURRENT.tmp`. Paths within `/store` are relative. */
  takeCalls(): string[] {
    return this.#calls.splice(0)
  }

  failOnce(call: string, fault: Fault = 'EIO'): void {
    this.#failing = { call, fault }
  }

  /** Creates a file, or replaces it with one of another identity. */
  write(path: string, content: string | Uint8Array): void {
    this.disk.makeDirectory(dirname(path))
    this.disk.remove(path)
    writeWhole(this.disk, path, Buffer.from(content))
  }

  read(path: string): string {
    return Buffer.from(readWhole(this.disk, path)).toString()
  }

  append(path: string, text: string): void {
    this.write(path, Buffer.concat([readWhole(this.disk, path), Buffer.from(text)]))
  }

  /** Writes `MANIFEST-000100` with the state that `edit` describes, and returns its path. */
  writeManifest(edit: ManifestEdit, ...later: ManifestEdit[]): string {
    const log = ManifestLog.begin(this.disk, '/store', stateOf({ nextFile: 100, ...edit }))
    for (const each of later) log.append(each)
    log.close()
    return log.path
  }
}

export function stateOf(edit: ManifestEdit): ManifestState {
  const state = emptyState()
  applyEdit(state, edit)
  return state
}

/** Returns the manifest entry of a table. Its size is that of a file that contains its own name. */
export const tableEntryOf = (number: number, fields: Partial<TableEntry> = {}): TableEntry => ({
  number,
  level: 0,
  fileBytes: '000001.sst'.length,
  entries: 1,
  tombstones: 0,
  smallestKey: 'YQ==',
  largestKey: 'eg==',
  smallestSequence: 1,
  largestSequence: 1,
  keyBytes: 1,
  valueBytes: 1,
  soonestExpiry: 0,
  digest: 0,
  ...fields,
})
