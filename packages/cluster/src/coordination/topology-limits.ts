/** Limits on the contents of a topology. One received from a peer is checked against them while it is decoded. */
export const topologyLimits = {
  /** Members that are not `removed`. */
  members: 1024,
  /** Members that are `removed` but still remembered. */
  removed: 256,
  buckets: 4096,
  prefixes: 256,
  replicas: 15,
  voters: 7,
  /** As JSON. */
  catalogBytes: 1 << 20,
  recentChanges: 64,
  moves: 16384,
  /** Of a partition. */
  rows: 3,
  /** Bytes of the name of a bucket, of a host, a zone or an address. */
  name: 255,
} as const
