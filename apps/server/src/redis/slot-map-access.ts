/*
 * Decides who gets the slot map on the Redis port.
 *
 * Cluster clients use that port as their seed, and need the map. But some libraries ask every server for it, and switch
 * to cluster mode if they get one. They then reject commands with several keys, and scan only one node. They are
 * recognized by the `lib-name` that they send first, with any suffix that a framework has added.
 */

/** StackExchange.Redis, whose connections NRedisStack renames. */
const stackExchange = /^(?:SE\.Redis|NRedisStack)/
/** rueidis and its fork valkey-go, but not cluster clients such as `valkey-py`. */
const rueidis = /^(?:rueidis|valkey(?:-go)?(?![-_]?[a-z]))/i

/** Clients recognize the refusal by Redis's text. */
const refusal = 'ERR This instance has cluster support disabled'

/** Returns the error for a client of the Redis port that gets no map. `setting` is the value of `resp-slot-map`. */
export function slotMapRefusal(setting: 'auto' | 'on' | 'off', libraryName: string): string | undefined {
  if (setting === 'on') return undefined
  // With one address, it takes any error that mentions a cluster as a sign of a single server. With several, the error
  // reaches the program.
  if (rueidis.test(libraryName))
    return `${refusal} on this port: give the client one address, or the cluster client ports of the nodes`
  return setting === 'off' || stackExchange.test(libraryName) ? refusal : undefined
}
