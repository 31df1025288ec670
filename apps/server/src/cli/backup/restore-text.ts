import { countOf } from '../../number-text.js'

/* The lines that restores of local and of continuous backups have in common. */

export const expiredLines = (count: number): string[] =>
  count === 0 ? [] : [`${countOf(count, 'record')} ${count === 1 ? 'has' : 'have'} expired since`]

export const pendingBucketsLine =
  'A node loads the buckets when it first starts on the directory. Start it without --join, and with a free --peer-port.'
