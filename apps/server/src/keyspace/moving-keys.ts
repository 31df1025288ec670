import type { KeyMove, MoveWindow } from '@caskade/cluster/internal'
import { compareBytes } from '@caskade/engine'
import { compareSlices } from '@caskade/engine/internal'
import { hasKeys, intersection, type KeyRange } from './keys.js'

export const keyOfName = (name: string): Buffer => Buffer.from(name, 'latin1')

export const rangeOfNames = ({ gte, lt }: { readonly gte: string; readonly lt?: string | undefined }): KeyRange => ({
  gte: keyOfName(gte),
  lt: lt === undefined ? undefined : keyOfName(lt),
})

export const overlaps = (a: KeyRange, b: KeyRange): boolean => hasKeys(intersection(a, b))

/** The keys of a move for which requests wait. */
export class HeldKeys implements KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly phase: MoveWindow['phase']

  constructor(window: MoveWindow) {
    const { gte, lt } = rangeOfNames(window)
    this.gte = gte
    this.lt = lt
    this.phase = window.phase
  }

  has(source: Uint8Array, start = 0, end: number = source.length): boolean {
    const { gte, lt } = this
    return (
      compareSlices(source, start, end, gte, 0, gte.length) >= 0 &&
      (lt === undefined || compareSlices(source, start, end, lt, 0, lt.length) < 0)
    )
  }
}

/** Returns the keys at which a move changes the store or the state of a span. */
export const boundsOfMove = ({ left, window }: KeyMove): Uint8Array[] =>
  [...left, window?.gte ?? '', window?.lt ?? ''].map(keyOfName)

/** Joins the ranges that touch. They must be ascending. */
export function joined(ranges: readonly KeyRange[]): KeyRange[] {
  const result: KeyRange[] = []
  for (const { gte, lt } of ranges) {
    const end = result.at(-1)?.lt
    result.push({ gte: end !== undefined && compareBytes(end, gte) === 0 ? result.pop()!.gte : gte, lt })
  }
  return result
}
