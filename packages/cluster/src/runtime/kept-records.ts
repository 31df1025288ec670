import { existsSync, readdirSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Store } from '@caskade/engine'

const prefix = 'records-'

/** Formats a time for a directory name, such as `20270101T141500000Z`. */
export const timeName = (wallMs: number): string => new Date(wallMs).toISOString().replace(/[-:.]/g, '')

/** Whether a checkpoint still has its `UNFINISHED` file, which the engine removes once the checkpoint is durable. */
const isUnfinished = (directory: string): boolean => existsSync(join(directory, 'UNFINISHED'))
const isComplete = (directory: string): boolean => existsSync(join(directory, 'CURRENT')) && !isUnfinished(directory)
/** Whether a directory has one of the stores that `setMemberAside` moves. Either may have lost its `CURRENT` file. */
const hasMemberFiles = (directory: string): boolean =>
  existsSync(join(directory, 'CURRENT')) || existsSync(join(directory, 'cluster', 'node'))

/**
 * The store checkpoints in `lost/records-TIME`, which are taken before erasing records that may be the last copy of
 * acknowledged writes (rule 43 in docs/internals/cluster/strong.md). Only an operator deletes a complete checkpoint.
 * `directories` also reports `lost/member` and its predecessors, which hold both stores of an earlier membership.
 */
export class KeptRecords {
  readonly #store: Store
  #known: string[] | undefined
  #members: string[] | undefined

  constructor(store: Store) {
    this.#store = store
  }

  /** The files of earlier memberships, then the complete checkpoints, oldest first, also of earlier processes. */
  get directories(): readonly string[] {
    this.#known = (this.#known ?? this.#list()).filter(isComplete)
    this.#members = (this.#members ?? this.#list('member')).filter(hasMemberFiles)
    return [...this.#members, ...this.#known]
  }

  /** Takes a checkpoint, and resolves with its directory once it is durable. */
  async add(wallMs: number): Promise<string> {
    const earlier = this.#list()
    const pathAt = (ms: number): string => join(this.#store.directory, 'lost', prefix + timeName(ms))
    while (earlier.includes(pathAt(wallMs))) wallMs++
    await this.#store.checkpoint(pathAt(wallMs))
    this.#known = undefined
    // Remove checkpoints that a crash interrupted. That is safe, because records are erased only after their checkpoint
    // is complete.
    for (const directory of earlier.filter(isUnfinished)) await rm(directory, { recursive: true }).catch(() => {})
    return pathAt(wallMs)
  }

  #list(start = prefix): string[] {
    const lost = join(this.#store.directory, 'lost')
    try {
      const names = readdirSync(lost).filter((name) => name.startsWith(start))
      return names.sort().map((name) => join(lost, name))
    } catch {
      return []
    }
  }
}
