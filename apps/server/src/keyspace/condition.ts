import type { FailedCondition } from './operations.js'
import { RequestError } from './request-error.js'

/** A condition on a record's version. A missing record has version 0. */
export type Condition =
  | { kind: 'equals'; versions: readonly number[] }
  | { kind: 'differs'; versions: readonly number[] }
  | { kind: 'exists' }

export const ifNotExists: Condition = { kind: 'equals', versions: [0] }

export function holds(condition: Condition, version: number): boolean {
  switch (condition.kind) {
    case 'equals':
      return condition.versions.includes(version)
    case 'differs':
      return !condition.versions.includes(version)
    case 'exists':
      return version !== 0
  }
}

function describe(condition: Condition): string {
  switch (condition.kind) {
    case 'exists':
      return 'that the key exists'
    case 'differs':
      return `a version other than ${condition.versions.join(', ')}`
    case 'equals':
      return condition.versions.length === 1 && condition.versions[0] === 0
        ? 'that the key does not exist'
        : `version ${condition.versions.join(' or ')}`
  }
}

/**
 * Throws `CASKADE_CONDITION_FAILED` unless all conditions hold for `version`. In a request with several operations,
 * pass all of its failed conditions as `failed`.
 */
export function checkConditions(
  conditions: readonly Condition[],
  version: number,
  what = 'the key',
  failed?: readonly FailedCondition[],
): void {
  for (const condition of conditions) {
    if (holds(condition, version)) continue
    const found = version === 0 ? `${what} does not exist` : `${what} is at version ${version}`
    throw new RequestError(
      'CASKADE_CONDITION_FAILED',
      `the condition requires ${describe(condition)}, but ${found}`,
      failed === undefined ? version : undefined,
      failed,
    )
  }
}

/**
 * Formats a version as an ETag. JSON and raw bytes are different representations and need different tags (RFC 9110,
 * section 8.8.1), so the raw tag has a leading zero. Both parse as the same version.
 */
export const entityTag = (version: number, isRaw = false): string => `"${isRaw ? 0 : ''}${version}"`

/**
 * Matches a version in an ETag, ignoring the suffix such as `-gzip` that Apache, Caddy, Jetty and others append when
 * they compress.
 */
const versionTag = /^(0?[1-9]\d*)(?:(?:--?|[;+_])(?:gzip|br|zstd|deflate))*$/i

/**
 * Parses the versions from a header's entity tags. Tags that are not versions match no record. Unlike in RFC 9110, a
 * weak tag (`W/"17"`, from compressing proxies) also counts for `If-Match`, because it still identifies exactly one
 * version.
 */
function versionsOf(header: string, name: 'If-Match' | 'If-None-Match'): number[] {
  const versions: number[] = []
  // A tag may contain commas, and a list may have empty elements (RFC 9110, sections 8.8.3 and 5.6.1.2).
  for (const item of header.match(/(?=[^,\s])(?:"[^"]*"?|[^,"])+/g) ?? ['']) {
    const tag = /^(?:W\/)?"([^"]*)"\s*$/.exec(item)
    if (tag === null)
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        `${name} must be "*" or entity tags in double quotes such as "17", got ${JSON.stringify(item.trim())}`,
      )
    const version = Number(versionTag.exec(tag[1]!)?.[1])
    if (Number.isSafeInteger(version)) versions.push(version)
  }
  return versions
}

/** Parses `If-Match`. A header without any valid version is rejected, because its condition could never hold. */
function requiredVersions(ifMatch: string): number[] {
  const versions = versionsOf(ifMatch, 'If-Match')
  if (versions.length > 0) return versions
  throw new RequestError(
    'CASKADE_BAD_REQUEST',
    `If-Match: ${ifMatch} is not the version of a record. If a proxy has changed the ETag, send the ` +
      '"version" from the response body in quotes, such as "17". ' +
      'To require that the key does not exist, send "If-None-Match: ' +
      '*"',
  )
}

/**
 * Parses `If-None-Match`. A quoted `"*"` is rejected: it matches no record, so the write would overwrite the record
 * that the client meant to protect.
 */
function excludedVersions(ifNoneMatch: string): number[] {
  if (ifNoneMatch.trim() !== '"*"') return versionsOf(ifNoneMatch, 'If-None-Match')
  throw new RequestError('CASKADE_BAD_REQUEST', 'the * in If-None-Match must not be in quotes')
}

/**
 * Whether a read's `If-None-Match` header matches this version. ETags that this server did not issue are ignored rather
 * than rejected, because a cache may send ETags of any origin.
 */
export const isNotModified = (ifNoneMatch: string, version: number): boolean =>
  ifNoneMatch.trim() === '*' || versionsOf(ifNoneMatch, 'If-None-Match').includes(version)

export function headerConditions(headers: { 'if-match'?: string; 'if-none-match'?: string }): Condition[] {
  const conditions: Condition[] = []
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = headers
  if (ifMatch !== undefined)
    conditions.push(
      ifMatch.trim() === '*' ? { kind: 'exists' } : { kind: 'equals', versions: requiredVersions(ifMatch) },
    )
  if (ifNoneMatch !== undefined)
    conditions.push(
      ifNoneMatch.trim() === '*' ? ifNotExists : { kind: 'differs', versions: excludedVersions(ifNoneMatch) },
    )
  return conditions
}
