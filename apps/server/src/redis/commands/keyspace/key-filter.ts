import type { KeyFilter, PageFilter } from '@caskade/cluster/internal'
import { databasePrefixes } from '@caskade/engine'
import { Glob, literalStart } from '../../glob.js'
import { typeOfTag } from '../../record-type.js'

/** A longer prefix would hardly narrow the range further, and might be too long for a key. */
const prefixBytesMax = 1024
const anyKey = Buffer.from('*')

/** The options of a listing for MATCH and TYPE. Not every listing applies the filter, so its caller must filter again. */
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
    // Hidden keys begin with a zero byte.
    ...(start[0] && { prefix: Buffer.concat([databasePrefix, start]) }),
    filter: { pattern: Buffer.from(pattern ?? anyKey), skippedBytes: databasePrefix.length, tags },
  }
}

/** At a leader. */
export function compilePattern(pattern: Uint8Array): KeyFilter | undefined {
  const glob = Glob.compile(pattern)
  return glob instanceof Glob ? glob : undefined
}
