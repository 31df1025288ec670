import { deserialize, serialize } from 'node:v8'
import { Spool } from '../move-in/spool.js'

/** Pages beyond this size wait in a temporary file. */
const memoryBytesMax = 8 << 20

/** Holds the pages of a collection until an export knows that they belong together, and how many items they have. */
export class PageSpool<Item> implements Disposable {
  /** The number of items in all pages. */
  count = 0
  /** Each page's bytes, or their length if they are in the file. */
  readonly #pages: (Buffer | number)[] = []
  #memoryBytes = 0
  #file: Spool | undefined

  get pageCount(): number {
    return this.#pages.length
  }

  add(page: readonly Item[]): void {
    if (page.length === 0) return
    const bytes = serialize(page)
    this.count += page.length
    this.#memoryBytes += bytes.length
    if (this.#memoryBytes > memoryBytesMax) this.#file ??= new Spool()
    this.#file?.add(bytes)
    this.#pages.push(this.#file === undefined ? bytes : bytes.length)
  }

  async addAll(pages: AsyncIterable<readonly Item[]>): Promise<void> {
    for await (const page of pages) this.add(page)
  }

  *[Symbol.iterator](): Generator<Item[], undefined> {
    let position = 0
    for (const page of this.#pages) {
      const bytes = typeof page === 'number' ? Buffer.allocUnsafe(page) : page
      if (bytes !== page) position += this.#file!.read(bytes, position)
      yield deserialize(bytes)
    }
  }

  clear(): void {
    this.#file?.close()
    this.#file = undefined
    this.count = this.#memoryBytes = this.#pages.length = 0
  }

  [Symbol.dispose](): void {
    this.clear()
  }
}
