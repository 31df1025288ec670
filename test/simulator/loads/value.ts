import type { Rule } from '@caskade/cluster/internal/checking'

/**
 * A value contains its key, its client and the number of its operation in the plan: `key3/c2.57`. The value of a
 * `union` is a set of such words. Optional padding follows after a space, and repeats one letter.
 */
export const uniqueValue = (key: string, client: number, number: number): string => `${key}/c${client}.${number}`

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1')

export const encodeValue = (value: string, padding: number): Uint8Array =>
  Buffer.from(padding === 0 ? value : `${value} ${'p'.repeat(padding)}`, 'latin1')

export const encodeUnion = (elements: Iterable<string>): Uint8Array =>
  Buffer.from([...new Set(elements)].sort().join(' '), 'latin1')

const elementsOf = (bytes: Uint8Array): string[] =>
  text(bytes)
    .split(' ')
    .filter((word) => word !== '')

/**
 * Decodes a stored value into its unique value, or the elements of a union. For a damaged value it returns a word that
 * was never written.
 */
export function decodeValue(rule: Rule, bytes: Uint8Array): string[] {
  if (rule === 'union') return elementsOf(bytes)
  const [value, padding, ...rest] = text(bytes).split(' ')
  if (rest.length > 0 || (padding !== undefined && !/^p+$/.test(padding))) return [`damaged:${text(bytes)}`]
  return [value!]
}

/** The merge function of `union` buckets. */
export const mergeUnion = (values: readonly Uint8Array[]): Uint8Array => encodeUnion(values.flatMap(elementsOf))
