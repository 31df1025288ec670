import type { CommandOutcome } from '@caskade/cluster'
import { RequestError } from '../../keyspace/request-error.js'

/**
 * The error message for a command that exceeds the cluster's size limits. Released clients recognise it by its first
 * five words, so those must not change.
 */
export const tooLongMessage =
  'in a cluster, a command may write at most 12 MiB of keys and values, name 8 MiB of keys, and use about 1 GiB of records, so nothing was written: split it'

const errorsByOutcome = {
  unavailable: [
    'CASKADE_UNAVAILABLE',
    'the request was not applied in a partition, because it had no leader, a key was locked for too long, or ' +
      'a node was too busy: try again',
  ],
  uncertain: [
    'CASKADE_UNCERTAIN',
    'the leader of a partition did not answer: the write may have been applied, or may still be applied',
  ],
  'too long': ['CASKADE_TOO_LARGE', tooLongMessage],
  refused: ['CASKADE_DISK_FULL', "the disk of the partition's leader is full: nothing was written there"],
  exhausted: [
    'CASKADE_EXHAUSTED',
    "the partition's leader is out of file descriptors or threads: nothing was written there, so try again later",
  ],
} as const

/**
 * Maps a client-facing error back to the `CommandOutcome` for which `partitionError` creates it. Any other error counts
 * as `uncertain`.
 */
export const outcomeOf = (error: unknown): Exclude<CommandOutcome, 'ok'> =>
  (Object.keys(errorsByOutcome) as (keyof typeof errorsByOutcome)[]).find(
    (outcome) => errorsByOutcome[outcome][0] === (error as RequestError).code,
  ) ?? 'uncertain'

/** Returns the client's error for a partition command that ended without a reply. */
export function partitionError(outcome: Exclude<CommandOutcome, 'ok'>): RequestError {
  const [code, message] = errorsByOutcome[outcome]
  return new RequestError(code, message)
}

export const becomingMemberError = (): RequestError =>
  new RequestError('CASKADE_UNAVAILABLE', 'this node is joining a cluster: try again')

/**
 * Rethrows the error of a bulk deletion that has already begun. Unavailability becomes `CASKADE_UNCERTAIN`, because
 * some keys may have been deleted.
 */
export function throwPartialClear(error: RequestError): never {
  if (error.code !== 'CASKADE_UNAVAILABLE' && error.code !== 'CASKADE_UNCERTAIN') throw error
  const message =
    'a partition did not answer, so only some of the keys may have been deleted: repeat the command for the rest'
  throw new RequestError('CASKADE_UNCERTAIN', message)
}
