import { encodeKeyScope, scopeOverlaps } from '@caskade/engine/internal'
import { isDeleted, type Topology } from '../../port/topology.js'
import { keyBytesMax } from '../replication/stored-key.js'

const scopes = new WeakMap<Topology, Map<number, Uint8Array | undefined>>()

/**
 * Returns the client keys that a bucket may have, as a key scope, or `undefined` if it is deleted or unknown. While a
 * bucket is being created or deleted, its keys count for both it and its parent.
 */
export function scopeOfBucket(topology: Topology, number: number): Uint8Array | undefined {
  const known = scopes.get(topology) ?? new Map<number, Uint8Array | undefined>()
  scopes.set(topology, known)
  if (!known.has(number)) known.set(number, encodeScope(topology, number))
  return known.get(number)
}

function encodeScope(topology: Topology, number: number): Uint8Array | undefined {
  const { buckets, prefixes = [] } = topology
  const bucket = buckets.find((each) => each.number === number)
  if (bucket === undefined || isDeleted(topology, bucket)) return undefined
  const own = prefixes.find(({ multiMaster }) => multiMaster === bucket.name)?.prefix
  // A bucket that is addressed by its name may have any key.
  if (own === undefined) return encodeKeyScope(new Uint8Array(0), [])
  const nested = prefixes
    .filter(({ prefix, state }) => state === 'active' && prefix !== own && prefix.startsWith(own))
    .map(({ prefix }) => Buffer.from(prefix))
  const scope = encodeKeyScope(Buffer.from(own), nested)
  // The scope must fit into the key of a mark.
  return scope.length <= keyBytesMax ? scope : encodeKeyScope(Buffer.from(own), [])
}

/** Whether a reader of the keys with this prefix covers the bucket. */
export function coversBucket(topology: Topology, prefix: Uint8Array, number: number): boolean {
  const scope = scopeOfBucket(topology, number)
  return scope !== undefined && scopeOverlaps(scope, prefix)
}
