import type { RedisConnection } from '../files/redis-connection.js'

/** A position in a master's replication stream. */
export interface ReplicationPosition {
  readonly id: string
  /** Replication offset of the last processed byte. */
  readonly offset: number
  /** The database chosen by the last SELECT before this position. */
  readonly database: number
}

/**
 * Returns the name of the key, in database 0 of the Caskade node, that stores how far a source master's replication
 * stream has been applied. The key is updated atomically with the applied writes. Masters are numbered from 0.
 */
export const positionKey = (master: number): string => `caskade:import:${master}`

export const isPositionKey = (database: number, key: Buffer): boolean =>
  database === 0 && key.length < 20 && /^caskade:import:\d+$/.test(key.toString('latin1'))

/**
 * Stored instead of a replication position while the node's data matches no point in the source's replication stream. A
 * restarted import then reloads everything.
 */
export const incompleteMarker = 'incomplete'
/**
 * Replaces the first source master's stored replication position when the import begins to finish. From then on, no
 * more source writes are applied, even if `--finish` has skipped some. Clients may already be using the Caskade node.
 */
export const endingMarker = 'ending'

/**
 * Serialises a replication position. `slots` is the fingerprint of the master's hash slots, from `RedisSource.slots`.
 */
export const positionText = ({ id, offset, database }: ReplicationPosition, slots: string): string =>
  `${id} ${offset} ${database} ${slots}`

/**
 * Parses a stored replication position. Returns `undefined` if the text is `incompleteMarker` or `endingMarker`, or if
 * the master's hash slots have changed.
 */
export function parsePosition(text: string, slots: string): ReplicationPosition | undefined {
  const [id, offset, database, oldSlots] = text.split(' ')
  return oldSlots === slots ? { id: id!, offset: Number(offset), database: Number(database) } : undefined
}

/** Whether an import with `--follow` has begun and not yet finished. */
export const isFollowing = async (node: RedisConnection): Promise<boolean> =>
  (
    await node.pipeline([
      ['SELECT', '0'],
      ['EXISTS', positionKey(0)],
    ])
  )[1] === 1
