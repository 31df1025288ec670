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
 * Returns the key, in database 0 of the node, that stores how far a master's writes are applied. It is updated
 * atomically with those writes. Masters are numbered from 0.
 */
export const positionKey = (master: number): string => `caskade:import:${master}`

export const isPositionKey = (database: number, key: Buffer): boolean =>
  database === 0 && key.length < 20 && /^caskade:import:\d+$/.test(key.toString('latin1'))

/**
 * Stored instead of a position while the node's data matches no point in the source's stream. The next run reloads
 * everything.
 */
export const incompleteMarker = 'incomplete'
/**
 * Stored instead of the first master's position once all writes are applied. Clients may already have switched to the
 * node.
 */
export const endingMarker = 'ending'

/** Serialises a position. `slots` is the master's slot fingerprint from `RedisSource.slots`. */
export const positionText = ({ id, offset, database }: ReplicationPosition, slots: string): string =>
  `${id} ${offset} ${database} ${slots}`

/** Parses a stored position. Returns `undefined` if the text is a marker, or if the master's slots have changed. */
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
