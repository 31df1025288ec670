/**
 * The order of a listing. Each page returns the one with which the next page must be requested, so every cursor has it.
 *
 * - `key`: key order.
 * - `store`: the order of the stores, in which a multi-master bucket appears at its prefix, with its keys in hash order.
 * - a `StorePlace`: the same, after a key whose store is known. A change of buckets cannot disturb it.
 */
export type ListOrder = 'key' | 'store' | StorePlace

/** The length of the prefix of the multi-master bucket that has listed a key, or `strongPlace`. */
export type StorePlace = number
export const strongPlace: StorePlace = -1

/** A place and the number of a key move share the 5 digits of a cursor's head. */
const [placesPerMove, moveCount] = [512, 190]

/** Adds the number of the latest move of the listed keys to a place. */
export const withMove = (place: StorePlace, move: number): StorePlace =>
  move === 0 ? place : place + placesPerMove * (1 + (move % moveCount))

export const placeIn = (order: StorePlace): StorePlace => ((order + 1) % placesPerMove) - 1

/** Undoes `withMove`. Returns `undefined` if `order` has the number of another move. */
export const placeAfterMove = (order: StorePlace, move: number): StorePlace | undefined =>
  withMove(placeIn(order), move) === order ? placeIn(order) : undefined

/** Returns the head of a cursor: docs/internals/cluster/range-jobs.md#list-order-format. */
export function encodeOrder(order: ListOrder): string {
  if (order === 'store') return ''
  return `${order === 'key' ? 'k' : order === strongPlace ? 's' : order}.`
}

/** Splits a cursor into its order and the rest. A cursor of release 0.6.0 has no head. */
export function decodeOrder(cursor: string): [order: ListOrder, rest: string] {
  const [head = '', name] = /^([ks]|\d{1,5})\./.exec(cursor) ?? []
  const order = name === undefined ? 'store' : name === 'k' ? 'key' : name === 's' ? strongPlace : Number(name)
  return [order, cursor.slice(head.length)]
}
