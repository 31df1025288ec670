/** Limits on the contents of a topology. The decoder checks every topology against them. */
export const topologyLimits = {
  /** Maximum number of members that are not `removed`. */
  members: 1024,
  /** Maximum number of removed members that stay listed in the topology. */
  removed: 256,
  buckets: 4096,
  prefixes: 256,
  /** Each reversal of a key move may add a bound. */
  moveBounds: 16,
  pastKeyMoves: 16,
  replicas: 15,
  voters: 7,
  /** Maximum size of the catalog (cluster-wide metadata such as index definitions), in bytes of JSON. */
  catalogBytes: 1 << 20,
  recentChanges: 64,
  moves: 16384,
  /** Maximum number of configurations (term, leader and replicas) per partition. */
  rows: 3,
  /** Maximum length of a bucket name, host, zone or address, in bytes. */
  name: 255,
} as const
