import assert from 'node:assert/strict'
import { expect, test } from 'vitest'
import { hybridTimeOf } from '../../bytes/hybrid-time.js'
import type { HistoryChange, HistoryPage, HistoryRequest, HistoryStatus } from '../../interface/store-history.js'
import { SeededRandom } from '../../testing/seeded-random.js'
import { SimulatedRuntime } from '../../testing/simulated-runtime.js'
import { ChangeSelection } from './change-selection.js'
import { comparePositions, endOfTime, positionOf } from './cursor-format.js'
import { followHistory, type StreamEvent } from './follow.js'
import type { ListedRecord } from './snapshot-run.js'

const id = 'ab'.repeat(16)
const noBytes = new Uint8Array()
const keyOf = ({ key }: ListedRecord) => Buffer.from(key).toString()

/** A multi-master bucket whose states reach the history late. A key's `version` counts its writes. */
class LaggingBucket {
  readonly runtime = new SimulatedRuntime()
  readonly stored = new Map<string, ListedRecord>()
  /** For each key, its states that are not in the history yet, with the times of their writes. */
  readonly unpublished = new Map<string, { record: ListedRecord; atMs: number }[]>()
  readonly #changes: HistoryChange[] = []
  #time = hybridTimeOf(Date.UTC(2030, 0))
  scanned = 0

  /** Writes a key. It is published after `lagMs`, but never before the key's earlier states. */
  write(key: string, value: Uint8Array | undefined, lagMs: number): void {
    const siblings = value === undefined ? [] : [{ value, tag: 0, expiresAt: 0, timestampMs: 1 }]
    const version = (this.stored.get(key)?.version ?? 0) + 1
    const multiMaster = { context: noBytes, siblings }
    const record = { key: Buffer.from(key), value: value ?? noBytes, tag: 0, expiresAt: 0, version, multiMaster }
    this.stored.set(key, record)
    const queue = this.unpublished.get(key) ?? []
    this.unpublished.set(key, queue)
    queue.push({ record, atMs: this.runtime.nowMs() })
    this.runtime.after(lagMs, () => {
      const { record: next } = queue.shift()!
      const type = next.multiMaster!.siblings.length > 0 ? 'put' : 'delete'
      this.#changes.push({ ...next, type, time: ++this.#time, order: 0, last: true })
    })
  }

  /** Deletes a key that has moved to a strong bucket. */
  deleteAsStrong(key: string): void {
    const { multiMaster: _, ...record } = this.stored.get(key)!
    this.#changes.push({ ...record, type: 'delete', time: ++this.#time, order: 0, last: true })
  }

  readonly read = async (request: HistoryRequest): Promise<HistoryPage> => {
    await this.runtime.sleep(request.waitMs ? 20 : 1)
    const end = endOfTime(this.#time)
    const after = request.since === undefined ? end : positionOf(id, request.since)
    const selection = new ChangeSelection(request, after)
    const isNewest = selection.add(
      { changes: this.#changes.filter((each) => comparePositions(each, after) > 0), end },
      0,
    )
    return { id, ...selection.result(), latest: this.#time, isNewest }
  }

  readonly status = async (): Promise<HistoryStatus> => {
    const nowMs = this.runtime.nowMs()
    const oldestMs = Math.min(nowMs + 1, ...[...this.unpublished.values()].flatMap((queue) => queue[0]?.atMs ?? []))
    const multiMaster = { unpublishedMs: nowMs + 1 - oldestMs, unreachableNodes: 0 }
    await this.runtime.sleep(1)
    return { isOn: true, keepMs: 1, bytesMax: 1, oldest: '', newest: '', keptMs: 1, bytes: 1, multiMaster }
  }

  async *records(): AsyncGenerator<ListedRecord[]> {
    for (const keys = [...this.stored.keys()]; keys.length > 0;) {
      await this.runtime.sleep(10)
      const page = keys.splice(0, 5).map((key) => this.stored.get(key)!)
      this.scanned += page.length
      yield page.filter(({ multiMaster }) => multiMaster!.siblings.length > 0)
    }
  }

  /** Follows the bucket from a snapshot until `onEvent` returns true. */
  follow(multiMaster: boolean, onEvent: (event: StreamEvent) => boolean, signal?: AbortSignal): Promise<void> {
    const options = { since: 'snapshot', multiMaster, signal, records: () => this.records() }
    const run = async () => {
      for await (const events of followHistory(this, options, this.runtime)) if (events.some(onEvent)) return
    }
    return this.runtime.finish(run())
  }
}

test.each([1, 2, 3, 4, 5, 6])('no key goes back to an older state, in or after a snapshot: seed %i', async (seed) => {
  const random = new SeededRandom(seed)
  const bucket = new LaggingBucket()
  // With the large value, the snapshot is sent in several parts.
  const value = new Uint8Array(seed % 2 === 0 ? 100_000 : 1)
  const below = (count: number) => Math.floor(random.next() * count)
  for (let i = 0; i < 60; i++) bucket.write(`key${i}`, value, 0)
  await bucket.runtime.advance(1)
  for (let atMs = 0; atMs < 3000; atMs += 5)
    bucket.runtime.after(atMs, () => bucket.write(`key${below(50)}`, below(4) ? value : undefined, below(300)))
  bucket.runtime.after(4000, () => bucket.write('end', value, 0))
  await bucket.runtime.advance(100)
  const mirror = new Map<string, StreamEvent>()
  let completeAtMs = Number.POSITIVE_INFINITY
  await bucket.follow(true, (event) => {
    if (event.type === 'progress') completeAtMs = Math.min(completeAtMs, bucket.runtime.nowMs())
    else {
      assert.ok(event.version >= (mirror.get(keyOf(event))?.version ?? 0), keyOf(event))
      mirror.set(keyOf(event), event)
    }
    return keyOf(event) === 'end'
  })
  expect(completeAtMs, 'the snapshot ends while writes go on').toBeLessThan(3000)
  const live = (records: Map<string, ListedRecord>) =>
    new Map([...records].flatMap(([key, each]) => (each.multiMaster!.siblings.length > 0 ? [[key, each.version]] : [])))
  expect(live(mirror)).toEqual(live(bucket.stored))
})

test('a key that becomes strong during a snapshot does not return with its held record', async () => {
  const bucket = new LaggingBucket()
  for (let i = 0; i < 10; i++) bucket.write(`key${i}`, noBytes, 0)
  await bucket.runtime.advance(1)
  bucket.runtime.after(18, () => bucket.deleteAsStrong('key0'))
  const types: string[] = []
  await bucket.follow(true, (event) => {
    if (event.type !== 'progress' && keyOf(event) === 'key0') types.push(event.type)
    return event.type === 'progress'
  })
  expect(types).toEqual(['delete'])
})

test('a snapshot holds back a limited size of records', async () => {
  const bucket = new LaggingBucket()
  for (let i = 0; i < 200; i++) bucket.write(`key${i}`, new Uint8Array(100_000), 0)
  await bucket.runtime.advance(1)
  let [sent, heldMax] = [0, 0]
  await bucket.follow(true, ({ type }) => {
    heldMax = Math.max(heldMax, bucket.scanned - sent)
    if (type === 'put') sent++
    return type === 'progress'
  })
  expect([sent, heldMax]).toEqual([200, 25])
})

test('without the option, a snapshot has no multi-master keys and does not wait for them', async () => {
  const bucket = new LaggingBucket()
  bucket.write('published', noBytes, 5)
  bucket.write('stuck', noBytes, 1e6)
  const types: string[] = []
  await bucket.follow(false, ({ type }) => types.push(type) > 0)
  expect(types).toEqual(['progress'])
  expect(bucket.runtime.nowMs()).toBeLessThan(100)
})

test('a signal ends the wait for unpublished changes', async () => {
  const bucket = new LaggingBucket()
  bucket.write('stuck', noBytes, 1e6)
  const controller = new AbortController()
  bucket.runtime.after(5000, () => controller.abort(new Error('stopped')))
  await expect(bucket.follow(true, () => true, controller.signal)).rejects.toThrow('stopped')
  expect(bucket.runtime.nowMs()).toBeLessThan(6000)
})
