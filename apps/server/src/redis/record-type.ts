import { type BorrowedRecord, collectionTypeOf, valueTag } from '@caskade/engine'

/** Returns the Redis type name for a value tag. JSON, text and raw bytes are all strings. */
export const typeOfTag = (tag: number): string => (tag < valueTag.hash ? 'string' : (collectionTypeOf(tag) ?? 'string'))

/** An error whose message is sent to the client as the error reply. */
export class ReplyError extends Error {}

export class WrongTypeError extends ReplyError {
  override readonly name = 'WrongTypeError'
  override readonly message = 'WRONGTYPE Operation against a key holding the wrong kind of value'
}

/** Returns `record` if it is a string or missing, and otherwise throws `WrongTypeError`. */
export function asString(record: BorrowedRecord | undefined): BorrowedRecord | undefined {
  if (record !== undefined && typeOfTag(record.tag) !== 'string') throw new WrongTypeError()
  return record
}
