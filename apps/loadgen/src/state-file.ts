import { closeSync, openSync, readFileSync, readSync, renameSync, writeFileSync } from 'node:fs'
import {
  beginsAsLoadgenState,
  decodeLoadgenState,
  encodeLoadgenState,
  type LoadgenState,
} from './loadgen-state-format.js'
import type { Settings } from './settings.js'
import { Verifier } from './verifier.js'

/** Reads a state file. Returns `undefined` if it does not exist. */
function readStateFile(path: string): LoadgenState | undefined {
  let file: number
  try {
    file = openSync(path, 'r')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
  try {
    // Check the magic first, so that a large unrelated file is rejected without being read in full.
    const head = Buffer.alloc(64)
    readSync(file, head, 0, head.length, 0)
    return decodeLoadgenState(beginsAsLoadgenState(head) ? readFileSync(file) : head)
  } catch (error) {
    throw new Error(`${path}: ${(error as Error).message}`)
  } finally {
    closeSync(file)
  }
}

/** Creates a verifier, initialised from the state file if one exists. */
export function verifierFor(settings: Settings): Verifier {
  const { stateFile, records, keyPrefix, phase } = settings
  const state = stateFile === undefined ? undefined : readStateFile(stateFile)
  if (state === undefined) {
    if (phase === 'run' || phase === 'verify') {
      throw new Error(`${stateFile} does not exist: write it with --phase load --verify --state ${stateFile}`)
    }
    return new Verifier(records)
  }
  if (state.keyPrefix !== keyPrefix) {
    throw new Error(`${stateFile} was written with --key-prefix '${state.keyPrefix}', but this run has '${keyPrefix}'`)
  }
  if (phase !== 'verify' && state.recordCount !== records) {
    throw new Error(`${stateFile} was written with --records ${state.recordCount}, but this run has ${records}`)
  }
  return new Verifier(state.issued.length, state.acknowledged, state.issued)
}

/** Replaces the state file with an atomic rename, so that an interruption leaves the old file. */
export function writeStateFile(path: string, { valueBytes, records, keyPrefix }: Settings, verifier: Verifier): void {
  const state = { valueBytes, recordCount: records, keyPrefix, ...verifier.sequences() }
  const newPath = `${path}.new`
  writeFileSync(newPath, encodeLoadgenState(state))
  renameSync(newPath, path)
}
