import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { PublishedStates } from '@caskade/cluster/internal/checking'
import {
  type BucketContents,
  bucketContents,
  comparable,
  type HttpRecord,
  type HttpValue,
  textOf,
  valuesOf,
} from './bucket-contents.js'
import { Disagreement, expectSame } from './contents.js'
import { until } from './until.js'

type Event = HttpRecord & { readonly type: string; readonly cursor: string }

/** A node that is paused or cut off sends nothing. Others send an event every 5 s. */
const silenceMs = 8000
/** After a power cut, the times of commits are up to 10 s ahead, and the stream waits for them. */
const commitLeadMs = 15_000

/** Leaves out a line that a broken connection has cut off. */
async function* linesOf(response: Response): AsyncGenerator<string> {
  let rest = ''
  for await (const text of response.body!.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + text).split('\n')
    rest = lines.pop()!
    yield* lines
  }
}

/**
 * A copy of all multi-master keys, which follows the change stream over HTTP and moves to the next node whenever that
 * fails. It checks that no key goes back to an older state.
 */
export class BucketMirror {
  readonly counts = { events: 0, deletions: 0, siblings: 0, resets: 0, connections: 0 }
  /** Set it before the first fault that may cause a reset, which may arrive much later. */
  mayReset = false
  readonly #urls: () => readonly string[]
  readonly #clockErrorMs: number
  readonly #values = new Map<string, readonly HttpValue[]>()
  readonly #following: Promise<void>
  #states!: PublishedStates
  #cursor = 'snapshot'
  #connection = new AbortController()
  #isStopped = false
  #problem: string | undefined

  /** `urls` returns those of the nodes, whose clocks are wrong by at most `clockErrorMs`. */
  constructor(urls: () => readonly string[], clockErrorMs: number) {
    this.#urls = urls
    this.#clockErrorMs = clockErrorMs
    this.#following = this.#follow()
  }

  /** Call it when faults and writes have ended. Returns the contents of the buckets, which the history then has. */
  async compare(): Promise<BucketContents> {
    const url = this.#urls()[0]!
    let contents: BucketContents = new Map()
    let [newestMs, wasPublished] = [0, false]
    // A hint may still deliver a write, so two listings must agree.
    await until('all changes are published', async () => {
      const before = contents
      const status = (await (await fetch(`${url}/api/v1/history`)).json()) as { newest: string; multiMaster?: object }
      const isPublished = isDeepStrictEqual(status.multiMaster, { unpublishedMs: 0, unreachableNodes: 0 })
      if (isPublished) contents = await bucketContents(url)
      else await sleep(100)
      const isStable = wasPublished && isPublished && isDeepStrictEqual(comparable(before), comparable(contents))
      newestMs = Number.parseInt(status.newest, 10)
      wasPublished = isPublished
      return isStable
    })
    const isSame = (): boolean => isDeepStrictEqual(comparable(this.#values), comparable(contents))
    await until('the mirror has caught up', async () => {
      await sleep(50)
      return this.#cursor !== 'snapshot' && (isSame() || Number.parseInt(this.#cursor, 10) > newestMs + commitLeadMs)
    })
    if (this.#problem !== undefined) throw new Disagreement(this.#problem)
    expectSame('the mirror differs from the buckets', comparable(this.#values), comparable(contents))
    return contents
  }

  stop(): Promise<void> {
    this.#isStopped = true
    this.#connection.abort()
    return this.#following
  }

  async #follow(): Promise<void> {
    while (!this.#isStopped) {
      const urls = this.#urls()
      const connection = new AbortController()
      this.#connection = connection
      const timer = setTimeout(() => connection.abort(), silenceMs)
      await this.#read(urls[this.counts.connections++ % urls.length]!, timer).catch(() => {})
      clearTimeout(timer)
      connection.abort()
      await sleep(50)
    }
  }

  async #read(url: string, timer: NodeJS.Timeout): Promise<void> {
    if (this.#cursor === 'snapshot') {
      this.#values.clear()
      this.#states = new PublishedStates(() => 2 * this.#clockErrorMs)
    }
    const { signal } = this.#connection
    const response = await fetch(`${url}/api/v1/changes?multiMaster=true&since=${this.#cursor}`, { signal })
    if (response.status === 400 || response.status === 410) this.#problem ??= await response.text()
    if (!response.ok) return
    for await (const line of linesOf(response)) {
      timer.refresh()
      const event: Event = JSON.parse(line)
      if (event.type === 'error') return
      if (event.type === 'reset') return void this.#onReset()
      if (event.context !== undefined) this.#apply(event)
      this.#cursor = event.cursor
    }
  }

  #onReset(): void {
    if (!this.mayReset) this.#problem ??= 'the change stream has a reset without a cause'
    this.counts.resets++
    this.#cursor = 'snapshot'
  }

  #apply(event: Event): void {
    const values = event.type === 'del' ? [] : valuesOf(event)
    this.#problem ??= this.#states.add({
      key: event.key,
      atMs: Date.now(),
      context: Buffer.from(event.context!, 'base64url'),
      siblings: values.map((each) => ({
        value: textOf(each),
        timestampMs: each.timestamp,
        expiresAt: each.expiresAt ?? 0,
      })),
    })
    this.#values.set(event.key, values)
    this.counts.events++
    if (values.length === 0) this.counts.deletions++
    if (values.length > 1) this.counts.siblings++
  }
}
