import { RequestError } from '../../keyspace/request-error.js'

export const contextHeader = 'caskade-context'

export const contextText = (context: Uint8Array): string => Buffer.from(context).toString('base64url')

export const badContext = (): RequestError =>
  new RequestError(
    'CASKADE_BAD_REQUEST',
    'the causal context is not valid for this key: ' +
      'pass the context of an earlier response for the same key, unchanged',
  )

export function contextFrom(text: string): Uint8Array {
  if (!/^[\w-]*$/.test(text)) throw badContext()
  return Buffer.from(text, 'base64url')
}
