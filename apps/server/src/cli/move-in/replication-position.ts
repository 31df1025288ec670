import type { RedisConnection } from '../files/redis-connection.js'

/** A place in the stream of a master's writes. */
export interface ReplicationPosition {
  readonly id: string
  /** Of the last byte that is done. */
  readonly offset: number
  /** That its last SELECT has chosen. */
  readonly database: number
}

/** In database 0 of the node, for each master from 0 on: how far its writes are applied. It is written together with them. */
export const positionKey = (master: number): string => `caskade:import:${master}`

export const isPositionKey = (database: number, key: Buffer): boolean =>
  database === 0 && key.length < 20 && /^caskade:import:\d+$/.test(key.toString('latin1'))

/** In place of a place: the node is no copy of any moment of the source. */
export const incompleteMarker = 'incomplete'
/** In place of the first place: all writes are applied, and clients may have moved. */
export const endingMarker = 'ending'

/** `slots`: see `RedisSource.slots`. */
export const positionText = ({ id, offset, database }: ReplicationPosition, slots: string): string =>
  `${id} ${offset} ${database} ${slots}`

/** `undefined`: it is no place from which a master with these slots can go on. */
export function parsePosition(text: string, slots: string): ReplicationPosition | undefined {
  const [id, offset, database, oldSlots] = text.split(' ')
  return oldSlots === slots ? { id: id!, offset: Number(offset), database: Number(database) } : undefined
}

/** Whether an import with --follow has begun, and not ended. */
export const isFollowing = async (node: RedisConnection): Promise<boolean> =>
  (
    await node.pipeline([
      ['SELECT', '0'],
      ['EXISTS', positionKey(0)],
    ])
  )[1] === 1
