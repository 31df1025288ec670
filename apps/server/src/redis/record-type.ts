import { type BorrowedRecord, collectionTypeOf, valueTag } from '@caskade/engine'

/** The type of a record for Redis clients. JSON, text and bytes are all strings. */
export const typeOfTag = (tag: number): string => (tag < valueTag.hash ? 'string' : (collectionTypeOf(tag) ?? 'string'))

/** Its message is the reply. */
export class ReplyError extends Error {}

export class WrongTypeError extends ReplyError {
  override readonly name = 'WrongTypeError'
  override readonly message = 'WRONGTYPE Operation against a key holding the wrong kind of value'
}

/** Throws if there is a record of another type. */
export function asString(record: BorrowedRecord | undefined): BorrowedRecord | undefined {
  if (record !== undefined && typeOfTag(record.tag) !== 'string') throw new WrongTypeError()
  return record
}
