import { keyText } from '../../src/admin/live/update.js'
import type { BucketResponse } from '../../src/routing/buckets/bucket-schema.js'
import { visibleText } from '../parts/visible-text.js'
import { keyJson, latin1Of } from './key-encoding.js'
import { listBuckets } from './node.js'
import { readRecord, type StoredRecord } from './record-reads.js'
import { hasCode, RequestFailure, requestText } from './request.js'
import { asStored, type Sibling, type Value, valueMembers } from './value-encoding.js'

/** The record that the user saw and intends to replace. Version 0 means that no record existed. */
export type Expected = Pick<StoredRecord, 'version' | 'context' | 'expiresAt'>

export interface Expiry {
  ttlSeconds?: number
  expiresAt?: number
}

/** The key is no longer as the user saw it, so nothing was written. */
export class Conflict extends Error {}

/** Finds a key's bucket in the result of `listBuckets`, in which the longest of its prefixes sorts last. */
const bucketOf = (buckets: readonly BucketResponse[], key: string): BucketResponse | undefined =>
  buckets.findLast(({ prefix }) => latin1Of(key).startsWith(latin1Of(encodeURIComponent(prefix))))

/** Sends a single write operation. `members` is JSON text that is inserted verbatim into the operation's object. */
const write = (key: string, fields: object, members: string): Promise<unknown> =>
  requestText('POST', 'api/v1/kv/batch/write?atomic=false', {
    body: `{"operations":[{"key":${keyJson(key)},${members}${JSON.stringify(fields).slice(1)}]}`,
  })

/**
 * Sends a write that is rejected if the record's version has changed. It carries the causal context instead if the
 * bucket keeps siblings, or if its quorums need no majority, which a condition does.
 */
async function replace(key: string, { version, context }: Expected, fields: object, members = ''): Promise<unknown> {
  const conditional = () => write(key, { ...fields, condition: { ifVersion: version } }, members)
  if (context === undefined) return conditional()
  const { rule, n = 0, r = 0, w = 0 } = bucketOf(await listBuckets(), key) ?? {}
  return rule === 'siblings' || 2 * Math.max(r, w) <= n ? write(key, { ...fields, context }, members) : conditional()
}

function conflictCause({ version, expiresAt }: Expected, found: StoredRecord | null | undefined): string {
  if (version === 0) return 'this key already exists'
  if (found === undefined) return 'this key is no longer as you saw it'
  if (found !== null) return 'another client has written this key in the meantime'
  return `${expiresAt === undefined ? '' : 'this key has expired, or '}another client has deleted it`
}

/**
 * Returns whether the node has confirmed a write. If it has not, this reads the key, and succeeds if `isDone` accepts
 * what it finds: a reply can be lost, and the next attempt then conflicts with the first.
 */
async function isConfirmed(
  key: string,
  expected: Expected,
  attempt: Promise<unknown>,
  isDone: (found: StoredRecord | null) => boolean,
): Promise<boolean> {
  try {
    await attempt
    return true
  } catch (error) {
    const isConflict = hasCode(error, 'CASKADE_CONDITION_FAILED')
    if (!isConflict && !(error instanceof RequestFailure && error.isUncertain)) throw error
    const found = await readRecord(key).catch(() => undefined)
    if (found !== undefined && isDone(found)) return false
    throw isConflict ? new Conflict(`Nothing was changed: ${conflictCause(expected, found)}.`) : error
  }
}

const nameOf = (key: string): string => visibleText(keyText(key))

/** Replaces the record that the user saw, and describes the outcome. */
export async function saveRecord(key: string, value: Value, expected: Expected, expiry: Expiry = {}): Promise<string> {
  const attempt = replace(key, expected, { type: 'put', ...expiry }, valueMembers(value))
  const { type, text } = asStored(value)
  const isSaved = (each: Sibling): boolean =>
    each.type === type &&
    each.text === text &&
    (expiry.ttlSeconds === undefined
      ? each.expiresAt === expiry.expiresAt
      : each.expiresAt !== undefined && each.expiresAt !== expected.expiresAt)
  const isDone = (found: StoredRecord | null): boolean =>
    found !== null &&
    !found.collection &&
    found.version !== expected.version &&
    (found.siblings ?? [found]).some(isSaved)
  return (await isConfirmed(key, expected, attempt, isDone))
    ? `Saved ${nameOf(key)}.`
    : `${nameOf(key)} now has your value. The node did not confirm the write, but a read has found it.`
}

/** Deletes the record that the user saw, and describes the outcome. */
export async function deleteRecord(key: string, expected: Expected): Promise<string> {
  const attempt = replace(key, expected, { type: 'delete' })
  return (await isConfirmed(key, expected, attempt, (found) => found === null))
    ? `Deleted ${nameOf(key)}.`
    : `${nameOf(key)} no longer exists. The node did not confirm the deletion, but a read has found no record.`
}

/** Writes a record, whatever the key holds. */
export const overwriteRecord = (key: string, value: Value): Promise<unknown> =>
  write(key, { type: 'put' }, valueMembers(value))
