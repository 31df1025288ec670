// Import `Buffer`, because the global is a getter that takes 20 ns per access.
import { Buffer } from 'node:buffer'
import { unpooledBuffer } from './unpooled-buffer.js'

export const noBytes = new Uint8Array(0)

/** Minimum length for a native copy, which must create a view of the source. A loop is faster for shorter slices. */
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

/** Number of bytes past the end of the copy that `copyWide` may overwrite in the target. */
export const wideBytes = 16

/**
 * Copies `source[start, end)` to `target[at]`, 16 bytes at a time. This is the fastest copy for up to a few hundred
 * bytes, because it allocates no view of the slice. It may overwrite up to `wideBytes` past the end of the copy. The
 * caller passes the total length of `source` as `sourceLength`, because reading it from the view takes 10 ns in Node
 * 20.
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
  // Copy the rest bytewise, since a 16-byte read would run past the end of the source.
  while (start < end) target.setUint8(at++, source.getUint8(start++))
}

/** Maximum length for `copyWords`. Node's native copy is faster for longer slices. */
const wordwiseBytesMax = 512
/** Maximum size of a source buffer that a `SliceCopier` caches, and so keeps from being garbage-collected. */
const retainedSourceBytesMax = 1 << 20

/**
 * A faster `copyBytes` for consecutive copies from the same source. It caches a view of the source, so that further
 * copies allocate no view of the slice. Source and target must not overlap.
 */
export class SliceCopier {
  #source: Uint8Array = noBytes
  #view: DataView | undefined

  /** Copies `source[start, end)` to `target[at]`. `view` must cover all of `target`. */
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

/** A faster `copyBytes`, given views of all of `source` and `target`. It writes nothing past the end of the copy. */
export function copySlice(
  source: Uint8Array,
  sourceView: DataView,
  start: number,
  end: number,
  target: Uint8Array,
  targetView: DataView,
  at: number,
): void {
  if (end - start < wideBytes || end - start > wordwiseBytesMax) copyBytes(source, start, end, target, at)
  else copyWords(sourceView, start, end, targetView, at)
}

/**
 * Copies at least 16 bytes, in 16-byte steps. The last step may overlap the previous one, so that nothing past the end
 * is overwritten.
 */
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

/** Maximum length for `copyWide`. The native copy is faster for longer slices. */
const wideCopyBytesMax = 384

/**
 * Copies `source[start, end)` to `target[at]`, and returns the offset after the copy. If `sourceView` is given, it must
 * cover all of `source`. A short slice is then copied with the faster `copyWide`, which may overwrite up to 16 bytes
 * (`wideBytes`) past the end of the copy.
 */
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

/** Default size of a slab in `OwnedMemory`. A small copy may keep its entire slab alive. */
const slabBytes = 8192
/** Alignment of copies in a slab, so that a caller can create a Float64Array over a copy. */
const alignment = 8
/**
 * Node's internal Buffer constructor. `Buffer.from(memory, start, length)` calls it too, but its argument checks take
 * twice as long as the construction.
 */
export const FastBuffer = (Buffer as unknown as { [Symbol.species]: new (...args: unknown[]) => Buffer })[
  Symbol.species
]

/**
 * A slab allocator for copies that the caller may keep. Small copies share one slab, which is never reused, and is
 * garbage-collected when no copy refers to it.
 */
export class OwnedMemory {
  /** The current slab, which `view` also covers. `reserve` may replace both. */
  bytes: Uint8Array = noBytes
  view: DataView = new DataView(noBytes.buffer)
  #memory: ArrayBufferLike = noBytes.buffer
  #next = 0
  readonly #slabBytes: number

  /** `bytes` is the size of each slab. */
  constructor(bytes = slabBytes) {
    this.#slabBytes = bytes
  }

  /**
   * Reserves `length` bytes in the current slab, and returns their offset in `bytes`. The caller may also overwrite up
   * to 16 bytes (`wideBytes`) after the reserved range, as `copyWide` does.
   */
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

  /** Returns a reserved range as a Buffer. Call it before the next `reserve`, which may replace the slab. */
  take(at: number, length: number): Uint8Array {
    return new FastBuffer(this.#memory, at, length)
  }

  /** Returns a copy of `source[start, end)`. A copy longer than half a slab gets its own allocation. */
  copy(source: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start
    if (length > this.#slabBytes / 2) {
      const copy = unpooledBuffer(length)
      copyBytes(source, start, end, copy, 0)
      return copy
    }
    const at = this.reserve(length)
    copyBytes(source, start, end, this.bytes, at)
    return this.take(at, length)
  }
}

/** Maximum length that may be passed to `ownedMemory.reserve`. */
export const ownedTogetherMax = slabBytes / 2

export const ownedMemory = new OwnedMemory()

/** Returns a copy of `source[start, end)` that the caller may keep. Small copies share a slab. */
export function ownedCopy(source: Uint8Array, start: number, end: number): Uint8Array {
  return ownedMemory.copy(source, start, end)
}

/** Like `Buffer.allocUnsafe`, for a buffer that may outlive its call: a slab is an eighth of Node's pool. */
export const ownedBuffer = (length: number): Buffer =>
  length > ownedTogetherMax ? unpooledBuffer(length) : (ownedMemory.take(ownedMemory.reserve(length), length) as Buffer)

/**
 * Returns a copy for long-term retention, in its own allocation. A pooled copy would keep the entire pool alive, and
 * `slice` on a Buffer would not copy at all.
 */
export function keptCopy(source: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(source.subarray(start, end))
}

/**
 * Returns a copy of `source[start, end)` as a Buffer with its own allocation, for long-term retention. See `keptCopy`.
 */
export function keptBuffer(source: Uint8Array, start = 0, end: number = source.length): Buffer {
  return new FastBuffer(source.subarray(start, end))
}
