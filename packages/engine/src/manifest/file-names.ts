import { join } from 'node:path'

const padded = (fileNumber: number) => String(fileNumber).padStart(6, '0')

export const tablePath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.sst`)
export const segmentPath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.log`)
/** A data file of the Bitcask backend: written by a merge, or a segment of the log. */
export const dataPath = (directory: string, fileNumber: number, merged: boolean) =>
  merged ? join(directory, `${padded(fileNumber)}.data`) : segmentPath(directory, fileNumber)
export const hintPath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.hint`)
/** Of the Bitcask backend: the keydir as it was when the store was closed. */
export const keydirPath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.keydir`)
export const lockName = 'LOCK'
export const lockPath = (directory: string) => join(directory, lockName)
/** Repair moves damaged files here. */
export const lostPath = (directory: string) => join(directory, 'lost')
/** Takes space that is given back when the disk is full. */
export const reserveName = 'RESERVE'
/** Has the time by which records expire. */
export const clockName = 'CLOCK'
export const clockPath = (directory: string) => join(directory, clockName)
/** Marks a checkpoint that is being written. */
export const unfinishedName = 'UNFINISHED'

export interface DataFile {
  kind: 'table' | 'segment' | 'data' | 'hint' | 'keydir' | 'manifest' | 'temporary'
  number: number
}

const kinds = { sst: 'table', log: 'segment', data: 'data', hint: 'hint', keydir: 'keydir' } as const

/** A file that will take the place of another one. */
const temporaryName = /^(?:CURRENT|MANIFEST-\d{6,}|\d{6,}\.(?:sst|log))\.tmp$/

/** The kind and number of a file by its name; `undefined` for files that are not the engine's. */
export function parseFileName(name: string): DataFile | undefined {
  const match = /^(\d{6,})\.(sst|log|data|hint|keydir)$|^MANIFEST-(\d{6,})$/.exec(name)
  if (match === null) return temporaryName.test(name) ? { kind: 'temporary', number: 0 } : undefined
  if (match[3] !== undefined) return { kind: 'manifest', number: Number(match[3]) }
  return { kind: kinds[match[2] as keyof typeof kinds], number: Number(match[1]) }
}
