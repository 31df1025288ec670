import { existsSync, readdirSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Store } from '@caskade/engine'

const prefix = 'records-'

/** A time for the name of a directory, such as `20270101T141500000Z`. */
export const timeName = (wallMs: number): string => new Date(wallMs).toISOString().replace(/[-:.]/g, '')

/** The engine removes this mark when a checkpoint is durable. */
const isUnfinished = (directory: string): boolean => existsSync(join(directory, 'UNFINISHED'))
const isComplete = (directory: string): boolean => existsSync(join(directory, 'CURRENT')) && !isUnfinished(directory)

/** The checkpoints `lost/records-TIME` of a store (rule 43). Only an operator deletes a complete one. */
export class KeptRecords {
  readonly #store: Store
  #known: string[] | undefined

  constructor(store: Store) {
    this.#store = store
  }

  /** The complete checkpoints, oldest first, including those of earlier processes. */
  get directories(): readonly string[] {
    this.#known = (this.#known ?? this.#list()).filter(isComplete)
    return this.#known
  }

  /** Resolves with the directory of a new checkpoint when that is durable. */
  async add(wallMs: number): Promise<string> {
    const earlier = this.#list()
    const pathAt = (ms: number): string => join(this.#store.directory, 'lost', prefix + timeName(ms))
    while (earlier.includes(pathAt(wallMs))) wallMs++
    await this.#store.checkpoint(pathAt(wallMs))
    this.#known = undefined
    // A crash has interrupted these, so nothing was erased because of them.
    for (const directory of earlier.filter(isUnfinished)) await rm(directory, { recursive: true }).catch(() => {})
    return pathAt(wallMs)
  }

  #list(): string[] {
    const lost = join(this.#store.directory, 'lost')
    try {
      const names = readdirSync(lost).filter((name) => name.startsWith(prefix))
      return names.sort().map((name) => join(lost, name))
    } catch {
      return []
    }
  }
}
