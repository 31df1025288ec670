import type { Scan } from '../store.js'

/** What a scan keeps until it ends. */
interface ScanResources {
  release: () => void
}

type OpenScan<T> = Iterator<T, undefined> & ScanResources & Required<Pick<Scan, 'prepareStep' | 'passedKey'>>

/** Releases the resources of scans that the garbage collector found before they had ended. */
const abandoned = new FinalizationRegistry<ScanResources>((resources) => resources.release())
/**
 * Open scans that are not in `abandoned` yet. Most end before the next microtask, and are never registered. V8 keeps a
 * registered object until its next full collection, so every minor one would copy the cursors of all ended scans.
 */
const unregistered = new Map<object, ScanResources>()
let isRegistrationQueued = false

function registerSoon(scan: object, resources: ScanResources): void {
  unregistered.set(scan, resources)
  if (isRegistrationQueued) return
  isRegistrationQueued = true
  // Test runners fake `queueMicrotask`.
  void Promise.resolve().then(registerOpenScans)
}

function registerOpenScans(): void {
  isRegistrationQueued = false
  for (const [scan, resources] of unregistered) abandoned.register(scan, resources, scan)
  unregistered.clear()
}

/**
 * A scan that opens memtables and tables only at its first step. Until then it only keeps its snapshot sequence, which
 * keeps no file open. If the caller drops the scan before its end, the garbage collector releases what it keeps.
 */
export class LazyScan<T> implements Iterator<T, undefined> {
  readonly #open: () => OpenScan<T>
  readonly #prepareOpen: () => boolean
  readonly #resources: ScanResources
  #scan: OpenScan<T> | undefined
  #ended = false

  /**
   * `open` begins the scan. `release` of its result may be called more than once. `prepareOpen` does a part of the work
   * of `open`, and returns whether none was left. `releaseSequence` removes the scan's snapshot sequence.
   */
  constructor(open: () => OpenScan<T>, prepareOpen: () => boolean, releaseSequence: () => void) {
    this.#open = open
    this.#prepareOpen = prepareOpen
    this.#resources = { release: releaseSequence }
    registerSoon(this, this.#resources)
  }

  /** Opens the memtables and tables now. */
  begin(): void {
    const scan = this.#open()
    this.#resources.release()
    // V8 would create an arrow function in the old generation here, and it would keep the scan until a full collection.
    this.#resources.release = scan.release.bind(scan)
    this.#scan = scan
  }

  next(): IteratorResult<T, undefined> {
    if (this.#ended) return { done: true, value: undefined }
    try {
      if (this.#scan === undefined) this.begin()
      const step = this.#scan!.next()
      if (step.done) this.return()
      return step
    } catch (error) {
      this.return()
      throw error
    }
  }

  /** See `Scan.prepareStep`. */
  prepareStep(): boolean {
    if (this.#ended) return true
    try {
      if (this.#scan === undefined) {
        if (!this.#prepareOpen()) return false
        this.begin()
      }
      return this.#scan!.prepareStep()
    } catch (error) {
      this.return()
      throw error
    }
  }

  passedKey(): Uint8Array | undefined {
    return this.#scan?.passedKey()
  }

  return(): IteratorResult<T, undefined> {
    if (!this.#ended) {
      this.#ended = true
      if (!unregistered.delete(this)) abandoned.unregister(this)
      this.#resources.release()
    }
    return { done: true, value: undefined }
  }
}
