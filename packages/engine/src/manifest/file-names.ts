import { join } from 'node:path'

const padded = (fileNumber: number) => String(fileNumber).padStart(6, '0')

export const tablePath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.sst`)
export const segmentPath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.log`)
/** Path of a Bitcask data file, which is either a merge output or a log segment. */
export const dataPath = (directory: string, fileNumber: number, merged: boolean) =>
  merged ? join(directory, `${padded(fileNumber)}.data`) : segmentPath(directory, fileNumber)
export const hintPath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.hint`)
/** Path of a keydir snapshot, which a Bitcask store writes when it closes. */
export const keydirPath = (directory: string, fileNumber: number) => join(directory, `${padded(fileNumber)}.keydir`)
export const lockName = 'LOCK'
export const lockPath = (directory: string) => join(directory, lockName)
/** Path of the directory to which a repair moves corrupt files. */
export const lostPath = (directory: string) => join(directory, 'lost')
/** Name of the file that reserves disk space, and is deleted to free that space when the disk is full. */
export const reserveName = 'RESERVE'
/** Name of the file that persists the store's clock, by which records expire. */
export const clockName = 'CLOCK'
export const clockPath = (directory: string) => join(directory, clockName)
/** Marks a checkpoint that is being written. */
export const unfinishedName = 'UNFINISHED'

export interface DataFile {
  kind: 'table' | 'segment' | 'data' | 'hint' | 'keydir' | 'manifest' | 'temporary'
  number: number
}

const kinds = { sst: 'table', log: 'segment', data: 'data', hint: 'hint', keydir: 'keydir' } as const

/** Matches temporary files that are later renamed over their target. */
const temporaryName = /^(?:CURRENT|MANIFEST-\d{6,}|\d{6,}\.(?:sst|log))\.tmp$/

/** No store reaches this file number. Counting on from a stray file beyond it would soon lose integer precision. */
const fileNumberEnd = 2 ** 52

/** The kind and number of a file by its name; `undefined` for files that are not the engine's. */
export function parseFileName(name: string): DataFile | undefined {
  const match = /^(\d{6,})\.(sst|log|data|hint|keydir)$|^MANIFEST-(\d{6,})$/.exec(name)
  if (match === null) return temporaryName.test(name) ? { kind: 'temporary', number: 0 } : undefined
  const number = Number(match[1] ?? match[3])
  if (number >= fileNumberEnd) return undefined
  return { kind: match[3] === undefined ? kinds[match[2] as keyof typeof kinds] : 'manifest', number }
}
