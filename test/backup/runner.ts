import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  type BackupEvent,
  type BackupOptions,
  backup,
  type Database,
  newKeys,
  type Restored,
  type RestoreOptions,
  restore,
} from '@caskade/backup'
import type { Client } from '@caskade/client'
import { caskadePath } from '@caskade/server/processes'
import { open } from 'caskade'
import { expect, onTestFinished } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

export const { writeKey, restoreKey } = newKeys()

/** Gives paths in a directory that is removed after the test. */
export function scratch(): (name: string) => string {
  const directory = new TemporaryDirectory()
  onTestFinished(() => directory[Symbol.dispose]())
  return (name) => `${directory.path}/${name}`
}

export async function restoredKeys(
  target: string,
  options: RestoreOptions = {},
): Promise<Restored & { keys: string[] }> {
  const directory = scratch()('restored')
  const restored = await restore(target, directory, { key: restoreKey, ...options })
  await using db = await open(directory)
  return { ...restored, keys: await db.keys().toArray() }
}

/** Whether a running restore has written the key, which only its own connections may read. */
export async function hasRestored(database: Database, key: string): Promise<boolean> {
  const client = (database as Database & { rawClient: Client }).rawClient
  const { loading } = JSON.parse(String(await client.rawCommand(['CASKADE.LOADING', 'STATUS'])))
  if (loading === undefined) return false
  await using joined = await client.rawConnect(['CASKADE.LOADING', 'JOIN', loading.id])
  return (await joined.get(key)) !== undefined
}

/** Runs the command until the condition holds, and then kills it. */
export async function killed(args: string[], isFarEnough: () => boolean | Promise<boolean>): Promise<void> {
  const child = spawn(process.execPath, [caskadePath, ...args], { stdio: 'ignore' })
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = once(child, 'exit')
  await expect.poll(isFarEnough, { timeout: 60_000, interval: 20 }).toBe(true)
  child.kill('SIGKILL')
  await ended
}

/** A continuous backup with small objects, which ends with the test at the latest. */
export class Runner {
  readonly events: BackupEvent[] = []
  readonly #stop = new AbortController()
  readonly #ended: Promise<void>
  #failure: unknown

  constructor(database: Database, target: string, options: BackupOptions = {}) {
    const onEvent = (event: BackupEvent) => {
      this.events.push(event)
      options.onEvent?.(event)
    }
    const all = { key: writeKey, pieceEveryMs: 30, partBytes: 1, ...options, onEvent, signal: this.#stop.signal }
    this.#ended = backup(database, target, all).catch((error: unknown) => {
      this.#failure = error
    })
    onTestFinished(() => this.stop())
  }

  count(type: BackupEvent['type']): number {
    if (this.#failure !== undefined) throw this.#failure
    return this.events.filter((event) => event.type === type).length
  }

  /** Waits until there are so many events of this type. */
  async until(type: BackupEvent['type'], count = 1): Promise<void> {
    await expect.poll(() => this.count(type), { timeout: 60_000, interval: 20 }).toBeGreaterThanOrEqual(count)
  }

  get restorableMs(): number {
    return this.count('restorable') && this.events.findLast((event) => event.type === 'restorable')!.at.getTime()
  }

  /** `meanwhile` may let a clock go on. */
  async reach(ms: number, meanwhile = () => {}): Promise<void> {
    const reached = () => {
      meanwhile()
      return this.restorableMs
    }
    await expect.poll(reached, { timeout: 60_000, interval: 20 }).toBeGreaterThanOrEqual(ms)
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#ended
    this.count('failure')
  }
}
