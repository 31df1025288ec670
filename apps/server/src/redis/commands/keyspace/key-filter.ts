import type { KeyFilter, PageFilter } from '@caskade/cluster/internal'
import { databasePrefixes } from '@caskade/engine'
import { Glob, literalStart } from '../../glob.js'
import { typeOfTag } from '../../record-type.js'

/**
 * Maximum length of the literal prefix used to narrow a scan. A longer prefix would gain little, and might exceed the
 * key length limit.
 */
const prefixBytesMax = 1024
const anyKey = Buffer.from('*')

/**
 * Converts MATCH and TYPE to scan options: a key prefix and a filter. Not every scan applies the filter, so the caller
 * must filter the results again.
 */
export function narrowedBy(
  database: number,
  pattern: Uint8Array | undefined,
  type?: string,
): { prefix?: Uint8Array; filter?: PageFilter } {
  if (pattern === undefined && type === undefined) return {}
  const databasePrefix = databasePrefixes[database]!
  const start = literalStart(pattern ?? anyKey).start.subarray(0, prefixBytesMax)
  let tags = 0
  for (let tag = 0; tag < 16; tag++) if (type === undefined || type === typeOfTag(tag)) tags |= 1 << tag
  return {
    // Do not narrow the scan to a prefix that is empty or starts with a zero byte, because internal records have keys
    // that start with one.
    ...(start[0] && { prefix: Buffer.concat([databasePrefix, start]) }),
    filter: { pattern: Buffer.from(pattern ?? anyKey), skippedBytes: databasePrefix.length, tags },
  }
}

/** Compiles the MATCH pattern of a forwarded scan at a leader. Returns `undefined` if the pattern is invalid. */
export function compilePattern(pattern: Uint8Array): KeyFilter | undefined {
  const glob = Glob.compile(pattern)
  return glob instanceof Glob ? glob : undefined
}
