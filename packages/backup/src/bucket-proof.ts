import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'
import { compareBytes } from '@caskade/engine'
import { clockExpiryOf } from '@caskade/engine/internal'
import { type BackupRecord, decodeRecords, encodeRecords } from './backup-record-format.js'
import { scanWindows } from './base-listing.js'
import { lastCompleteMs } from './coverage-policy.js'
import { countKeys } from './key-counts.js'
import { loadCommands } from './load-commands.js'
import { mergeWindow } from './record-merge.js'
import { type RecoveryPointOptions, RecoveryPointReader } from './recovery-point-reader.js'
import { ServerDestination } from './server-destination.js'
import { clientSource, type RawClient } from './source.js'

/**
 * Test-restores the multi-master keys of a recovery point to an empty node, scans them back, and compares the result
 * with the backup. `offsetMs` is its `expiryOffsetMs`.
 */
export async function proveBuckets(
  client: RawClient,
  offsetMs: number,
  options: RecoveryPointOptions,
): Promise<{ records: number; isEqual: boolean }> {
  const { recoveryPoint, settings, signal, onProgress } = options
  const startMs = Date.now()
  const [expected, actual] = [new SiblingDigest(startMs), new SiblingDigest(startMs)]
  await using destination = new ServerDestination(client, { workDirectory: '', bytesPerSecond: 0, signal })
  await destination.createBuckets(settings)
  let records = 0
  // `time` limits only the changes of strong keys, which this test needs only if keys have moved.
  const time = settings.moves!.length > 0 ? recoveryPoint.time : recoveryPoint.base.from
  const reader = new RecoveryPointReader({ ...options, recoveryPoint: { ...recoveryPoint, time } })
  for await (const { window, progress } of reader.windows({ slices: 0 })) {
    const siblings: BackupRecord[] = []
    for (const record of decodeRecords(mergeWindow(window)))
      if (record.kind === 'sibling') siblings.push({ ...record, expiresAt: clockExpiryOf(offsetMs, record.expiresAt) })
    for (const sibling of siblings) expected.add(sibling)
    const list = encodeRecords(siblings)
    await destination.write([loadCommands(list, destination.leaders())])
    records += countKeys(list, { pointMs: lastCompleteMs(recoveryPoint.time) - offsetMs, nowMs: startMs }).records
    onProgress?.({ ...progress, records })
  }
  await destination.finish({ buckets: settings.buckets, catalog: undefined }, {})
  const listing = { buckets: settings.buckets, windowBytes: 1 << 20, pace: async () => {} }
  for await (const { window } of scanWindows(clientSource(client, signal), new Uint8Array(), listing))
    for (const record of decodeRecords(mergeWindow(window))) actual.add(record)
  return { records, isEqual: actual.equals(expected, Date.now()) }
}

/** Safety margin on expiry times, for a node whose clock is ahead of this process's clock. */
const expiryMarginMs = 60_000

/**
 * A digest of multi-master values, for comparing a test restore with its backup. It depends on the order of each key's
 * siblings, but not on the order of the keys.
 *
 * It keeps a separate hash sum for each group of values with a similar TTL (the same power of two). The comparison can
 * thus skip the values that may have expired during the test restore.
 */
class SiblingDigest {
  readonly #startMs: number
  readonly #sums = new Map<number, bigint>()
  /**
   * For each group of values with a similar TTL (the keys of `#sums`): the last key that was added, and how many of its
   * siblings have been added.
   */
  readonly #last = new Map<number, { key: Uint8Array; count: number }>()

  constructor(startMs: number) {
    this.#startMs = startMs
  }

  add(record: BackupRecord): void {
    const { key, expiresAt } = record
    const lifetimeMs = expiresAt === 0 ? Number.POSITIVE_INFINITY : Math.max(1, expiresAt - this.#startMs)
    const power = Math.floor(Math.log2(lifetimeMs))
    const last = this.#last.get(power)
    const count = last !== undefined && compareBytes(last.key, key) === 0 ? last.count + 1 : 1
    this.#last.set(power, { key: Buffer.from(key), count })
    const digest = hash('sha256', encodeRecords([{ ...record, stamp: count }]))
    this.#sums.set(power, (this.#sums.get(power) ?? 0n) + BigInt(`0x${digest}`))
  }

  /** Whether two digests are equal, ignoring the values that may have expired by `nowMs`. */
  equals(other: SiblingDigest, nowMs: number): boolean {
    return [...this.#sums.keys(), ...other.#sums.keys()]
      .filter((power) => this.#startMs + 2 ** power > nowMs + expiryMarginMs)
      .every((power) => this.#sums.get(power) === other.#sums.get(power))
  }
}
