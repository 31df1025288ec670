/** Limits on the contents of a topology. The decoder checks every topology against them. */
export const topologyLimits = {
  /** Members that are not `removed`. */
  members: 1024,
  /** Members that are `removed` but still remembered. */
  removed: 256,
  buckets: 4096,
  prefixes: 256,
  replicas: 15,
  voters: 7,
  /** Size of the catalog as JSON. */
  catalogBytes: 1 << 20,
  recentChanges: 64,
  moves: 16384,
  /** Configurations per partition. */
  rows: 3,
  /** Length of a bucket name, host, zone or address, in bytes. */
  name: 255,
} as const
