import type { Scan } from '../interface/store.js'

/** The resources that a scan holds until it ends. */
interface ScanResources {
  release: () => void
}

type OpenScan<T> = Iterator<T, undefined> &
  ScanResources &
  Required<Pick<Scan, 'prepareStep' | 'loadStep' | 'passedKey'>>

/** Releases the resources of scans that are garbage-collected before they have ended. */
const abandoned = new FinalizationRegistry<ScanResources>((resources) => resources.release())
/**
 * Open scans that are not yet registered with the `FinalizationRegistry`. Registration waits for the next microtask, so
 * most scans end without it. That matters because V8 keeps a registered object until the next full garbage collection,
 * so every minor collection would copy the cursors of all ended scans.
 */
const unregistered = new Map<object, ScanResources>()
let isRegistrationQueued = false

function registerSoon(scan: object, resources: ScanResources): void {
  unregistered.set(scan, resources)
  if (isRegistrationQueued) return
  isRegistrationQueued = true
  // Use a promise, because test runners replace `queueMicrotask` with a fake.
  void Promise.resolve().then(registerOpenScans)
}

function registerOpenScans(): void {
  isRegistrationQueued = false
  for (const [scan, resources] of unregistered) abandoned.register(scan, resources, scan)
  unregistered.clear()
}

/**
 * A scan that pins memtables and tables only once iteration begins. Until then it holds just a snapshot sequence, which
 * keeps no file open. If the caller abandons the scan, its resources are released when it is garbage-collected.
 */
export class LazyScan<T> implements Iterator<T, undefined> {
  readonly #open: () => OpenScan<T>
  readonly #prepareOpen: () => boolean
  readonly #resources: ScanResources
  #scan: OpenScan<T> | undefined
  #ended = false

  /**
   * `open` starts the underlying scan, whose `release` must tolerate repeated calls. `prepareOpen` does a bounded
   * amount of the work that `open` needs in advance, and returns true if there was nothing left to do.
   * `releaseSequence` releases the snapshot sequence that the scan holds until it is opened.
   */
  constructor(open: () => OpenScan<T>, prepareOpen: () => boolean, releaseSequence: () => void) {
    this.#open = open
    this.#prepareOpen = prepareOpen
    this.#resources = { release: releaseSequence }
    registerSoon(this, this.#resources)
  }

  /** Opens the underlying scan immediately, which retains the memtables and tables. */
  begin(): void {
    const scan = this.#open()
    this.#resources.release()
    // Use `bind`: V8 would allocate an arrow function here in the old generation, where it would keep the scan alive
    // until a full collection.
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

  /**
   * Does a bounded amount of the work that the next `next` call needs, and returns true once that call will be fast.
   * See `Scan.prepareStep`.
   */
  prepareStep(): boolean {
    return this.#prepare(false) as boolean
  }

  loadStep(): boolean | Promise<void> {
    return this.#prepare(true)
  }

  #prepare(loads: boolean): boolean | Promise<void> {
    if (this.#ended) return true
    try {
      if (this.#scan === undefined) {
        if (!this.#prepareOpen()) return false
        this.begin()
      }
      return loads ? this.#scan!.loadStep() : this.#scan!.prepareStep()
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
