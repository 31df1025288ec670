// The global `Buffer` is a getter, which costs 20 ns for each use.
import { Buffer } from 'node:buffer'

export const noBytes = new Uint8Array(0)

/** For fewer bytes a loop is faster than the native copy, which needs a view of the source. */
const nativeBytesMin = 64

/** Copies `source[start, end)` to `target[at]`. Returns the offset after the copy. */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
  if (end - start < nativeBytesMin) {
    while (start < end) target[at++] = source[start++]!
    return at
  }
  target.set(end - start === source.length ? source : source.subarray(start, end), at)
  return at + end - start
}

/** How many bytes after its end `copyWide` may overwrite in the target. */
export const wideBytes = 16

/**
 * Copies `source[start, end)`, sixteen bytes at a time. It is the fastest copy of up to some hundred bytes, as it needs
 * no object for the slice. It may overwrite up to `wideBytes` after the end of the copy. `sourceLength` is that of all of
 * `source`: asking the view for it takes 10 ns in Node 20.
 */
export function copyWide(
  source: DataView,
  sourceLength: number,
  start: number,
  end: number,
  target: DataView,
  at: number,
): void {
  const wideEnd = Math.min(end, sourceLength - 15)
  for (; start < wideEnd; start += 16, at += 16) {
    const a = source.getInt32(start, true)
    const b = source.getInt32(start + 4, true)
    const c = source.getInt32(start + 8, true)
    const d = source.getInt32(start + 12, true)
    target.setInt32(at, a, true)
    target.setInt32(at + 4, b, true)
    target.setInt32(at + 8, c, true)
    target.setInt32(at + 12, d, true)
  }
  // Near the end of the source.
  while (start < end) target.setUint8(at++, source.getUint8(start++))
}

/** Longer slices are copied faster by Node. */
const wordwiseBytesMax = 512
/** A copier keeps its last source alive, but no longer one than this. */
const retainedSourceBytesMax = 1 << 20

/**
 * As `copyBytes`, for many slices of the same source, one after another: from the second one on, it needs no object for a
 * slice. Source and target must not overlap.
 */
export class SliceCopier {
  #source: Uint8Array = noBytes
  #view: DataView | undefined

  /** `view` is of all of `target`. */
  copy(source: Uint8Array, start: number, end: number, target: Uint8Array, view: DataView, at: number): void {
    const length = end - start
    if (length < wideBytes || length > wordwiseBytesMax) copyBytes(source, start, end, target, at)
    else if (source === this.#source) {
      this.#view ??= new DataView(source.buffer, source.byteOffset, source.length)
      copyWords(this.#view, start, end, view, at)
    } else {
      if (length >= nativeBytesMin && length < source.length && source.length <= retainedSourceBytesMax) {
        this.#source = source
        this.#view = undefined
      }
      copyBytes(source, start, end, target, at)
    }
  }
}

/** At least sixteen bytes. The last sixteen may overlap those before, so that nothing after the end is touched. */
function copyWords(source: DataView, start: number, end: number, target: DataView, at: number): void {
  const shift = at - start
  const last = end - wideBytes
  for (let next = start; next < end; next += wideBytes) {
    const from = Math.min(next, last)
    const a = source.getInt32(from, true)
    const b = source.getInt32(from + 4, true)
    const c = source.getInt32(from + 8, true)
    const d = source.getInt32(from + 12, true)
    target.setInt32(from + shift, a, true)
    target.setInt32(from + shift + 4, b, true)
    target.setInt32(from + shift + 8, c, true)
    target.setInt32(from + shift + 12, d, true)
  }
}

/** For more bytes the native copy is faster than `copyWide`. */
const wideCopyBytesMax = 384

/** As `copyBytes`, and as `copyWide` where that is faster. `sourceView` is over all of `source`, if the caller has one. */
export function copyWithViews(
  source: Uint8Array,
  sourceView: DataView | undefined,
  start: number,
  end: number,
  target: Uint8Array,
  targetView: DataView,
  at: number,
): number {
  if (sourceView === undefined || end - start > wideCopyBytesMax) return copyBytes(source, start, end, target, at)
  copyWide(sourceView, source.length, start, end, targetView, at)
  return at + end - start
}

/**
 * Memory for copies that callers own. Several share one allocation, so a small copy may keep these 8 KiB alive, as one
 * of Node's own pool does.
 */
const slabBytes = 8192
/** Copies begin at multiples of this, so that a caller can make a Float64Array of one. */
const alignment = 8
/** What `Buffer.from(memory, start, length)` calls in the end; its checks take twice as long as the rest. */
export const FastBuffer = (Buffer as unknown as { [Symbol.species]: new (...args: unknown[]) => Buffer })[
  Symbol.species
]

export class OwnedMemory {
  bytes: Uint8Array = noBytes
  view: DataView = new DataView(noBytes.buffer)
  #memory: ArrayBufferLike = noBytes.buffer
  #next = 0
  readonly #slabBytes: number

  /** `bytes`: of each allocation. */
  constructor(bytes = slabBytes) {
    this.#slabBytes = bytes
  }

  /** Returns where in `bytes` to write the copy. Up to `wideBytes` after its end may be overwritten too. */
  reserve(length: number): number {
    const at = this.#next
    const next = (at + length + alignment - 1) & -alignment
    if (next + wideBytes <= this.bytes.length) {
      this.#next = next
      return at
    }
    this.bytes = Buffer.allocUnsafeSlow(this.#slabBytes)
    this.#memory = this.bytes.buffer
    this.view = new DataView(this.#memory)
    this.#next = (length + alignment - 1) & -alignment
    return 0
  }

  take(at: number, length: number): Uint8Array {
    return new FastBuffer(this.#memory, at, length)
  }

  /** A long copy has memory of its own. */
  copy(source: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start
    if (length > this.#slabBytes / 2) {
      const copy = Buffer.allocUnsafeSlow(length)
      copyBytes(source, start, end, copy, 0)
      return copy
    }
    const at = this.reserve(length)
    copyBytes(source, start, end, this.bytes, at)
    return this.take(at, length)
  }
}

/** The longest copy for which `reserve` may be called. */
export const ownedTogetherMax = slabBytes / 2

export const ownedMemory = new OwnedMemory()

/** A copy for the caller. */
export function ownedCopy(source: Uint8Array, start: number, end: number): Uint8Array {
  return ownedMemory.copy(source, start, end)
}

/**
 * A copy that is kept for long. It has its own memory: one from Node's buffer pool would keep the whole pool alive.
 * (`slice` of a Buffer would not copy.)
 */
export function keptCopy(source: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(source.subarray(start, end))
}

/** As `keptCopy`, but a Buffer. */
export function keptBuffer(source: Uint8Array, start: number, end: number): Uint8Array {
  return new FastBuffer(source.subarray(start, end))
}
