/* The record of one multi-master key, as a dotted version vector (docs/internals/cluster/multi-master.md#causality). */

export type Resolution = 'lww' | 'siblings'

/** A client's conditional write. The protocol never reads it: it is there for the invariants. */
export interface Request {
  readonly name: string
  readonly term: number
  readonly beganAt: number
  endedAt: number
  readonly acknowledgedBefore: readonly Write[]
  isMinted: boolean
  isRefused: boolean
}

export interface NewWrite {
  readonly name: string
  readonly stamp: number
  /** 0 for a tombstone. */
  readonly expiresAt: number
  /** For the invariants: the siblings that the writer read, and their ancestors. */
  readonly ancestors: ReadonlySet<Write>
  /** For a change of expiry: the write whose value it stores again. */
  readonly origin?: Write | undefined
  /** For a revision: its own time, and the write whose dot it keeps, unless the key had no record. */
  readonly revisedAt?: number | undefined
  readonly root?: Write | undefined
  /** For the invariants: the write that a conditional write has read under `lww`. */
  readonly found?: Write | undefined
  /** The requests whose result it is, in the order of their arrival. A plain write has none. */
  readonly batch?: readonly Request[]
  /** When their read began. */
  readonly readAt?: number
}

export interface Write extends NewWrite {
  readonly actor: number
  readonly counter: number
}

export interface KeyRecord {
  /** A counter for each actor. A node gets a new actor after a power cut. */
  readonly history: readonly number[]
  readonly siblings: readonly Write[]
}

export const covers = ({ history }: KeyRecord, write: Write): boolean => history[write.actor]! >= write.counter

export const hasSeen = (a: KeyRecord, b: KeyRecord): boolean => a.history.every((count, i) => count >= b.history[i]!)

export const latestStamp = ({ siblings }: KeyRecord): number => Math.max(0, ...siblings.map((each) => each.stamp))

export const latestTime = ({ siblings }: KeyRecord): number =>
  Math.max(0, ...siblings.map((each) => each.revisedAt ?? each.stamp))

/** Positive if `a` wins against `b` under `lww`. */
export function compareRanks(a: Write, b: Write): number {
  const [x, y] = [a.root ?? a, b.root ?? b]
  return a.stamp - b.stamp || x.actor - y.actor || x.counter - y.counter || (a.revisedAt ?? 0) - (b.revisedAt ?? 0)
}

export const ancestorsOf = ({ siblings }: KeyRecord): Set<Write> =>
  new Set(siblings.flatMap((each) => [each, ...each.ancestors]))

/** Merges two records, and leaves out a change of expiry that `other` has refused. The history still covers it. */
export function withdraw(own: KeyRecord, other: KeyRecord, rewrite: Write): KeyRecord {
  const { history, siblings } = merge('siblings', own, other)
  return { history, siblings: siblings.filter((each) => each !== rewrite) }
}

const joined = (a: KeyRecord, b: KeyRecord): number[] => a.history.map((count, i) => Math.max(count, b.history[i]!))

export function merge(resolution: Resolution, a: KeyRecord, b: KeyRecord): KeyRecord {
  const all = [...new Set([...a.siblings, ...b.siblings])]
  const siblings =
    resolution === 'lww'
      ? all.sort((x, y) => compareRanks(y, x)).slice(0, 1)
      : all.filter((each) => [a, b].every((record) => record.siblings.includes(each) || !covers(record, each)))
  return { history: joined(a, b), siblings }
}

/** Replaces the siblings that the context covers, or all under `lww`. The new write is the last sibling. */
export function mint(
  resolution: Resolution,
  own: KeyRecord,
  context: KeyRecord,
  actor: number,
  write: NewWrite,
): KeyRecord {
  const history = joined(own, context)
  const kept = resolution === 'lww' ? [] : own.siblings.filter((each) => !covers(context, each))
  return { history, siblings: [...kept, { ...write, actor, counter: ++history[actor]! }] }
}
