import { describeValue, didYouMean } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'

/** Returns the error for a name that `where` does not accept. It suggests the closest known name, or lists them all. */
export function unknownName(
  kind: 'member' | 'query parameter',
  name: string,
  where: string,
  known: readonly string[],
): RequestError {
  const advice = didYouMean(name, known, `: ${where} accepts ${known.join(', ') || 'none'}`)
  return new RequestError('CASKADE_BAD_REQUEST', `unknown ${kind} ${describeValue(name)}${advice}`)
}

export const repeatedMember = (name: string, where: string): RequestError =>
  new RequestError('CASKADE_BAD_REQUEST', `${where} must not have ${describeValue(name)} twice`)

/** Rejects a member of a JSON object. If it is one of the `known` members, it must be a repetition. */
export function rejectMember(name: string, where: string, known: readonly string[]): never {
  throw known.includes(name) ? repeatedMember(name, where) : unknownName('member', name, where, known)
}
