import { crc32 } from 'node:zlib'
import type { RestoredRecord } from '../../port/client-request.js'
import type { Resolution } from '../../port/resolution.js'
import { emptyVector, withDot } from '../causality/version-vector.js'
import { decodeContext } from './context-format.js'
import { acceptContext, type MintParams, mintState } from './mint-record.js'
import { isVisible } from './read-record.js'
import { RecordError } from './record-error.js'
import { checkMintable, decodeRecord, encodeRecord, expiresAtMax } from './record-format.js'
import { compareDots, type RecordState, type Sibling } from './record-state.js'

/**
 * Limit on the sibling count of a record that a restore or import writes. It must fit the largest record that a merge
 * can produce: up to 15 replicas may each have independently accepted 255 siblings for one key.
 */
export const restoredSiblingsMax = 4096
const replicasMax = 15
/**
 * Size limit of an existing record after a restore has added values to it. It is large enough for a 20 MiB record,
 * which results if five replicas each accept 4 MiB of different values for a key and then merge their records.
 */
const addedBytesMax = 24 << 20

/**
 * Returns the record after a restore or import has written all values of a key, each with its own dot. The bucket's
 * `siblingsMax` does not apply, because a merged record can have more siblings. The caller must have reserved a counter
 * above `counterFloor` for each value.
 *
 * If the restore is retried after an UNCERTAIN result, two replicas may both apply it. When it replaces the record,
 * each value therefore gets a request id derived from its content, by which reads remove the duplicates.
 */
export function mintRestored(
  existing: Uint8Array | undefined,
  context: Uint8Array | undefined,
  { values, replaces }: RestoredRecord,
  params: MintParams,
  wallMs: number,
): Uint8Array {
  const before: RecordState = existing === undefined ? { history: emptyVector, siblings: [] } : decodeRecord(existing)
  const seen = context && acceptContext(decodeContext(context), before, params, wallMs)
  // Run an ordinary write with a placeholder value. Its result supplies the new version vector, the dot and timestamp
  // of the first restored value, and the existing siblings that the causal context does not overwrite.
  const unlimited = { ...params, resolution: { rule: 'siblings', siblingsMax: Number.POSITIVE_INFINITY } as const }
  const { history, siblings } = mintState(before, seen, placeholder, unlimited, wallMs)
  const first = siblings.find(({ value }) => value === placeholder.value)!
  const kept = replaces ? [] : siblings.filter((each) => isVisible(each, wallMs))
  if (kept.length > 0 && exceedsMergeLimits([...kept, ...values], params.resolution))
    throw new RecordError(
      'CASKADE_TOO_MANY_SIBLINGS',
      `the write would exceed siblingsMax, because the key already has ${kept.length} siblings that it does ` +
        'not replace',
    )
  const { clock, actor } = params
  const restored = values.toReversed().map(({ value, expiresAt }, index): Sibling => {
    if (index > 0) clock.tick(wallMs, clock.stampMs, clock.stampLogical)
    return {
      actor,
      counter: first.counter + index,
      stampMs: clock.stampMs,
      stampLogical: clock.stampLogical,
      expiresAt: Math.min(expiresAt, expiresAtMax),
      tombstone: false,
      requestHigh: replaces ? crc32(value) : 0,
      requestLow: replaces ? index + 1 : 0,
      value,
    }
  })
  const { counter } = restored.at(-1)!
  checkMintable(counter, history.length / 2)
  return encodeRecord({ history: withDot(history, actor, counter), siblings: [...kept, ...restored].sort(compareDots) })
}

/**
 * Whether a record with these values would have too many siblings or bytes. The limits are roughly the largest record
 * that merging the replicas' records can produce. Without them, repeated restores that add values could grow a record
 * without bound.
 */
function exceedsMergeLimits(values: RestoredRecord['values'], resolution: Resolution): boolean {
  const siblingsMax = resolution.rule === 'lww' ? 1 : resolution.siblingsMax
  const bytes = values.reduce((sum, { value }) => sum + value.length, 0)
  return values.length > replicasMax * siblingsMax || bytes > addedBytesMax
}

const placeholder = { value: new Uint8Array(0), tombstone: true, expiresAt: 0, requestHigh: 0, requestLow: 0 }
